package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/migration"
	"waggle/pg"
)

// Repair is a statement that corrects one kind of time after a step back. It is safe to run at any time, and twice.
//
// The statement takes the time of the step as $1. It changes a bounded number of rows, skips locked ones, and returns
// the earliest time at which a row needs it, as of its own start, or null. It moves a deadline together with its stamp,
// so that the duration is still known if the clock steps back again.
type Repair struct {
	// Name is that of the statement's file.
	Name string
	// OnlyIfCorrected limits it to a step that undid a step forward. It replaces the times of past events, which were
	// right if the clock has fallen behind.
	OnlyIfCorrected bool
	// migration is the one that it needs, or zero.
	migration int
	// groups, if set, names a statement that first locks consumer groups and makes brokers reload them. Their IDs
	// become $2.
	groups string
}

// Repairs lists them all, those that hold up messages first.
var Repairs = []Repair{
	{Name: "cursors", groups: "cursor_groups"},
	{Name: "open_messages", groups: "open_message_groups"},
	{Name: "replays"},
	{Name: "woken_jobs", migration: migration.Steps},
	{Name: "waits", migration: migration.Steps},
	{Name: "rates"},
	{Name: "task_rates", migration: migration.TaskRouting},
	{Name: "limit_rates", migration: migration.SharedLimits},
	{Name: "limit_holds", migration: migration.SharedLimits},
	{Name: "kafka_groups"},
	{Name: "kafka_transactions"},
	{Name: "timers"},
	{Name: "ticks"},
	{Name: "timer_retries"},
	{Name: "outbox_delays"},
	{Name: "kv"},
	{Name: "archives"},
	{Name: "sqs_digests"},
	{Name: "sqs_purges"},
	{Name: "progress"},
	{Name: "job_history"},
	{Name: "workers"},
	{Name: "cancellations", OnlyIfCorrected: true},
	{Name: "replay_lag", OnlyIfCorrected: true},
	{Name: "signals", migration: migration.Steps, OnlyIfCorrected: true},
	{Name: "objects", OnlyIfCorrected: true},
}

// Run runs the repair for a step at the given time. It returns when to run it again, or nil if nothing is left.
func (r Repair) Run(ctx context.Context, db *pg.DB, stepAt time.Time) (next *time.Time, err error) {
	if r.migration > 0 && !db.HasStep(r.migration) {
		return nil, nil
	}

	err = db.Write(ctx, func(tx pg.Tx) error {
		arguments := []any{stepAt}
		if r.groups != "" {
			groups, err := pg.Collect(ctx, tx, pgx.RowTo[int64], sql(r.groups), stepAt)
			if err != nil {
				return err
			}
			arguments = append(arguments, groups)
		}
		return tx.QueryRow(ctx, sql(r.Name), arguments...).Scan(&next)
	})
	return next, err
}
