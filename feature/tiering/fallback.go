package tiering

import (
	"context"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/feature/tiering/store"
	"waggle/internal/lib/chans"
	"waggle/pg"
)

const fallbackEvery, fallbackTimeout = time.Second, 5 * time.Second

// FallbackReporter records in the database whether one broker writes direct queues to PostgreSQL, for Status.
// It sends no statement while nothing changes.
type FallbackReporter struct {
	service  *Service
	startID  uuid.UUID
	fallback func() error

	// hasFailed is set from the first fallback on.
	hasFailed bool
	// stored is the reason that the database has in history, or nil if that is unknown.
	stored  *string
	history pg.History
}

// FallbackReporter returns the reporter of the broker with a start ID. fallback returns nil while uploads work.
func (s *Service) FallbackReporter(startID uuid.UUID, fallback func() error) *FallbackReporter {
	return &FallbackReporter{service: s, startID: startID, fallback: fallback}
}

// Run reports changes until ctx ends. It always returns nil.
func (r *FallbackReporter) Run(ctx context.Context) error {
	for range chans.Ticks(ctx.Done(), fallbackEvery) {
		if err := r.report(ctx, r.service.db.History()); err != nil {
			r.service.logger.Debug("fallback of direct writes not recorded", zap.Error(err))
		}
	}
	return nil
}

// report writes again in a new history, because a failover can lose the beginning of a fallback, or its end.
func (r *FallbackReporter) report(ctx context.Context, history pg.History) error {
	reason := problemText(r.fallback())
	r.hasFailed = r.hasFailed || reason != ""
	isStored := r.stored != nil && *r.stored == reason && r.history == history
	if !r.hasFailed || isStored {
		return nil
	}

	ctx, cancel := context.WithTimeout(pg.FailFast(ctx), fallbackTimeout)
	defer cancel()
	r.stored = nil // a failed write may have been committed
	if err := store.WriteFallback(ctx, r.service.db, r.startID, reason); err != nil {
		return err
	}

	r.stored = &reason
	r.history = history
	return nil
}
