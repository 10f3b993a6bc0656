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
	// migration is the one that it needs.
	migration int
	// groups, if set, names a statement that first locks consumer groups and makes brokers reload them. Their IDs
	// become $2.
	groups string
}

// Repairs lists them all, those that hold up messages first.
var Repairs = []Repair{
	{Name: "cursors", migration: migration.Stamps, groups: "cursor_groups"},
	{Name: "open_messages", migration: migration.Stamps, groups: "open_message_groups"},
	{Name: "replays", migration: migration.Stamps},
	{Name: "woken_jobs", migration: migration.Steps},
	{Name: "waits", migration: migration.Steps},
	{Name: "rates", migration: 16},
	{Name: "task_rates", migration: migration.TaskRouting},
	{Name: "kafka_groups", migration: 18},
	{Name: "kafka_transactions", migration: migration.KafkaTransactions},
	{Name: "timers", migration: migration.Stamps},
	{Name: "ticks", migration: 13},
	{Name: "timer_retries", migration: 13},
	{Name: "outbox_delays", migration: migration.Outbox},
	{Name: "kv", migration: 13},
	{Name: "archives", migration: migration.Stamps},
	{Name: "sqs_digests", migration: 19},
	{Name: "sqs_purges", migration: 19},
	{Name: "progress"},
	{Name: "job_history", migration: migration.JobControl},
	{Name: "workers", migration: migration.Teams},
	{Name: "cancellations", migration: migration.JobControl, OnlyIfCorrected: true},
	{Name: "replay_lag", migration: migration.Teams, OnlyIfCorrected: true},
	{Name: "signals", migration: migration.Steps, OnlyIfCorrected: true},
	{Name: "objects", migration: migration.Objects, OnlyIfCorrected: true},
}

// Run runs the repair for a step at the given time. It returns when to run it again, or nil if nothing is left.
func (r Repair) Run(ctx context.Context, db *pg.DB, stepAt time.Time) (next *time.Time, err error) {
	if r.migration > 0 && !db.HasStep(r.migration) {
		return nil, nil
	}

	err = db.Write(ctx, func(tx pg.Tx) error {
		if r.migration == migration.Stamps {
			// An earlier release changes a deadline and keeps its stamp, so that the duration would be wrong.
			var mixed bool
			if err := tx.QueryRow(ctx, sql("earlier_release"), migration.Stamps).Scan(&mixed); err != nil || mixed {
				next = new(stepAt.AddDate(100, 0, 0))
				return err
			}
		}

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
