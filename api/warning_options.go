package api

import (
	"waggle/broker"
	"waggle/internal/domain/ineffective"
)

// warnOfOptions adds warnings of package ineffective, which contain no text from the request.
func (x *exchange) warnOfOptions(warnings []string) {
	for _, warning := range warnings {
		if !x.hasAllWarnings() {
			x.w.Header().Add(warningHeader, warning)
		}
	}
}

func (x *exchange) warnOfGroupSettings(s broker.GroupSettings) {
	x.warnOfOptions(ineffectiveSettings(s))
}

func ineffectiveSettings(s broker.GroupSettings) []string {
	return ineffective.Group{
		Delivery: string(s.Delivery), MaxInFlight: s.MaxInFlight, MaxOpen: s.MaxOpen,
		MaxInFlightPerPartition: s.MaxInFlightPerPartition, HistorySeconds: s.HistorySeconds,
		Fair: s.Fair,
	}.Warnings()
}
