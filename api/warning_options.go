package api

import (
	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/internal/domain/ineffective"
)

func warnOfGroupSettings(x *web.Exchange, s broker.GroupSettings) {
	x.WarnOfOptions(ineffectiveSettings(s))
}

func ineffectiveSettings(s broker.GroupSettings) []string {
	return ineffective.Group{
		Delivery: string(s.Delivery), MaxInFlight: s.MaxInFlight, MaxOpen: s.MaxOpen,
		MaxInFlightPerPartition: s.MaxInFlightPerPartition, HistorySeconds: s.HistorySeconds,
		Fair: s.Fair,
	}.Warnings()
}
