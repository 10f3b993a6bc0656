package ineffective

import (
	"cmp"

	"waggle/internal/domain/jobinfo"
)

// Group holds the settings of a consumer group that depend on others. MaxOpen is 0 for its default.
type Group struct {
	// Delivery is "partition" also for a group whose first pop has yet to choose the mode.
	Delivery                                                      string
	MaxInFlight, MaxInFlightPerPartition, MaxOpen, HistorySeconds int
	Fair                                                          bool
}

// Warnings names the settings without effect.
func (g Group) Warnings() []string {
	if g.Delivery != "key" && g.Delivery != "message" {
		const needsMode = " has no effect without key or message delivery: set delivery, or choose it in the first pop"
		return warningsOf([]rule{
			{g.MaxInFlight > 0, "maxInFlight" + needsMode},
			{g.MaxInFlightPerPartition > 0, "maxInFlightPerPartition" + needsMode},
			{g.MaxOpen > 0, "maxOpen" + needsMode},
			{g.HistorySeconds > 0, "historySeconds" + needsMode},
			{g.Fair, "fair" + needsMode},
		})
	}

	maxOpen := cmp.Or(g.MaxOpen, jobinfo.DefaultMaxOpen)
	return warningsOf([]rule{
		{g.MaxInFlight > maxOpen, "maxInFlight has no effect above maxOpen: lower it, or raise maxOpen"},
		{
			g.MaxInFlightPerPartition > min(cmp.Or(g.MaxInFlight, maxOpen), maxOpen),
			"maxInFlightPerPartition has no effect above maxInFlight or maxOpen: lower it",
		},
	})
}
