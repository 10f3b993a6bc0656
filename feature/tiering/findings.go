package tiering

import (
	"context"
	"slices"

	"waggle/internal/domain/health"
	"waggle/internal/storage/objectref"
	"waggle/pg"
	"waggle/pg/cluster"
)

// CurrentFindings returns the Findings of the current Status. It is cheap enough to call every few seconds.
func CurrentFindings(ctx context.Context, db *pg.DB) ([]*health.Finding, error) {
	report, err := readReport(ctx, db, false)
	if err != nil {
		return nil, err
	}
	return Findings(ctx, db, report)
}

// Findings judges a report for doctor, alerts and `waggle objects status`.
func Findings(ctx context.Context, db *pg.DB, report *Report) ([]*health.Finding, error) {
	state := health.Objects{
		Lag: report.Lag, LastError: report.LastError, DeletionStopped: report.DeletionStopped,
		Inherited: report.Inherited.Count, InheritedBytes: report.Inherited.Bytes,
	}
	for _, fallback := range report.Fallbacks {
		state.Fallbacks = append(state.Fallbacks, fallback.Broker+": "+fallback.Reason)
	}

	needsStore := func(q QueueReport) bool { return objectref.UsesStore(q.Storage) || q.Objects.Count > 0 }
	if !slices.ContainsFunc(report.Queues, needsStore) {
		return state.Check(), nil
	}

	live, err := cluster.LiveBrokers(ctx, db)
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
