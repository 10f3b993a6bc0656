package store

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// rollCalls is the name under which all roll calls are stored, with the queue 0, so that one index range has them.
const rollCalls = "\x1froll calls\x1f"

// RollCall asks the brokers for a live consumer of a group.
type RollCall struct {
	// ID identifies the call.
	ID int64
	// Queue is a row ID.
	Queue int64
	// Group is the group's name.
	Group string
	// Age is the time since the call began.
	Age time.Duration
}

// BeginRollCall returns the ID of a new call. It also makes all brokers store the next announcements of the queue.
func BeginRollCall(ctx context.Context, db *pg.DB, queue int64, group string, length time.Duration) (int64, error) {
	id := rand.Int64()
	return id, db.Write(ctx, func(tx pg.Tx) error {
		_, err := tx.Exec(ctx, sql("begin_roll_call"), rollCalls, id, queue, group, length.Seconds())
		return err
	})
}

// OpenRollCalls returns up to limit calls that have no answer.
func OpenRollCalls(ctx context.Context, db *pg.DB, limit int) ([]RollCall, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[RollCall], sql("open_roll_calls"), rollCalls, limit)
}

// Answer names a live consumer.
func Answer(ctx context.Context, db *pg.DB, id int64, consumer string) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		_, err := tx.Exec(ctx, sql("answer_roll_call"), rollCalls, id, consumer)
		return err
	})
}

// ReadAnswer returns the consumer that a broker has named, or "".
func ReadAnswer(ctx context.Context, db *pg.DB, id int64) (string, error) {
	return pg.ReadValue[string](ctx, db, sql("read_answer"), rollCalls, id)
}

// HasLeases reports whether any consumer of the group with this row ID holds a live lease.
func HasLeases(ctx context.Context, db *pg.DB, queue, group int64) (bool, error) {
	if pg.TracksMessages(group) {
		return pg.ReadValue[bool](ctx, db, sql("has_leased_messages"), group)
	}
	return pg.ReadValue[bool](ctx, db, sql("has_leased_partitions"), queue, group)
}
