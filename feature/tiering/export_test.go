package tiering

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"waggle/pg"
)

// Settle is Run without its time limit. It repeats the searches that time out on a busy machine.
func (m *Mover) Settle(ctx context.Context) (moved int64, _ error) {
	for range 1000 {
		result, err := m.round(ctx, time.Now().Add(time.Hour))
		moved += result.moved
		refusal, _ := errors.AsType[*pgconn.PgError](err)
		timedOut := errors.Is(err, context.DeadlineExceeded) || refusal != nil && refusal.Code == "57014"
		if !timedOut && (err != nil || !result.more) {
			return moved, err
		}
	}
	return moved, errors.New("the job does not come to rest")
}

// Discover runs the searches of one round.
func (m *Mover) Discover(ctx context.Context) error {
	_, _, err := m.discover(ctx)
	return err
}

// SkipPauses makes the queues that have failed due again.
func (m *Mover) SkipPauses() {
	for _, t := range m.tasks {
		t.retryAt = time.Time{}
	}
}

// Report is one tick of Run.
func (r *FallbackReporter) Report(ctx context.Context, history pg.History) error {
	return r.report(ctx, history)
}
