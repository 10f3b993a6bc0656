package dashboard

import (
	"context"
	"strings"
	"time"

	"waggle/client"
)

// pendingTimeout leaves the rest of a page time to load. Measuring reads every partition.
const pendingTimeout = 2 * time.Second

// pendingCounts is the response of GET /api/v1/status/pending.
type pendingCounts struct {
	// Queues is nil if the queues could not be measured.
	Queues map[string]client.QueuePending
	// note says that the counts are old, or is empty.
	note string
}

// measurePending does not fail the page, which can fall back on the last statistics pass.
func (v *visit) measurePending() pendingCounts {
	ctx, cancel := context.WithTimeout(v.ctx, pendingTimeout)
	defer cancel()
	hurried := *v
	hurried.ctx, hurried.lagNote = ctx, ""

	const path = "status/pending"
	counts, err := getLag[pendingCounts](&hurried, path)
	if err != nil && ctx.Err() != nil && v.ctx.Err() == nil { // do not load the database again with each refresh
		v.lag.put(v.lagKey(path), cachedList{body: []byte("{}"), at: time.Now()})
	}

	switch {
	case counts.Queues == nil:
		counts.note = "Pending messages are estimated from the last statistics pass, and are " + v.statisticsAge()
	case hurried.lagNote != "":
		counts.note = "Pending messages" + strings.TrimPrefix(hurried.lagNote, ",")
	}
	return counts
}

// update replaces the counts of the last statistics pass, in which pending messages exclude the leased ones.
func (c pendingCounts) update(q *client.QueueSummary) {
	measured, found := c.Queues[q.Name]
	if !found {
		q.Messages.Pending += q.Messages.Processing
		return
	}

	q.Messages.Pending = measured.Pending
	q.Messages.Processing = measured.Processing
	q.Partitions = measured.Partitions
}

// total is update for the sum of all queues.
func (c pendingCounts) total(counted client.Counts) client.Counts {
	if c.Queues == nil {
		counted.Pending += counted.Processing
		return counted
	}

	counted.Pending, counted.Processing = 0, 0
	for _, measured := range c.Queues {
		counted.Pending += measured.Pending
		counted.Processing += measured.Processing
	}
	return counted
}
