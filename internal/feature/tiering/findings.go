package tiering

import (
	"context"
	"slices"

	"waggle/internal/domain/health"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

// Findings judges a report for doctor, alerts and `waggle objects status`.
func Findings(ctx context.Context, db *pg.DB, report *Report) ([]*health.Finding, error) {
	state := health.Objects{
		Lag: report.Lag, LastError: report.LastError, DeletionStopped: report.DeletionStopped,
		Inherited: report.Inherited.Count, InheritedBytes: report.Inherited.Bytes,
	}
	needsStore := func(q QueueReport) bool { return objectref.UsesStore(q.Storage) || q.Objects.Count > 0 }
	if !slices.ContainsFunc(report.Queues, needsStore) {
		return state.Check(), nil
	}

	live, err := db.LiveBrokers(ctx)
	if err != nil {
		return nil, err
	}
	for _, broker := range live {
		if broker.ObjectStore == "" || report.Location != "" && broker.ObjectStore != report.Location {
			state.BrokersWithoutStore = append(state.BrokersWithoutStore, broker.Name)
		}
	}
	return state.Check(), nil
}
