package pg

import (
	"context"
	"strconv"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/audit"
)

// HeldKeyPrefix begins the key of every held timer: one that holds a delayed SQS message for one queue row. The rest
// of the key is that row's ID, a colon and the timer's own message ID. Brokers choose message IDs, so no timer that a
// client has named has such a key.
const HeldKeyPrefix = "sqs:"

// heldBatch bounds the timers that one transaction of CancelHeldTimers removes.
const heldBatch = 500

// HeldTimerPrefix returns the part of a held timer's key that precedes its message ID.
func HeldTimerPrefix(queue int64) string { return HeldKeyPrefix + strconv.FormatInt(queue, 10) + ":" }

// CancelHeldTimers removes the held timers of a queue row in batches, and waits for those that are being fired. It
// returns how many it removed, also with an error.
func (d *DB) CancelHeldTimers(ctx context.Context, name QueueName, queue int64) (cancelled int64, err error) {
	prefix := HeldTimerPrefix(queue)
	after := prefix
	for {
		var count int64
		var last string
		err := d.write(ctx, func(tx pgx.Tx) error {
			row := tx.QueryRow(ctx, statement("cancel_held_timers"),
				[16]byte(name.Tenant), name.Name, prefix, after, PrefixEnd(prefix), heldBatch)
			err := row.Scan(&count, &last)
			audit.Count(tx, "delayedMessages", count)
			return err
		})
		if err != nil {
			return cancelled, err
		}

		cancelled += count
		if count < heldBatch {
			return cancelled, nil
		}
		after = last
	}
}
