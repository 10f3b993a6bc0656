package pg

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// Withhold keeps the partition from the group for the delay. Call it after Write has released the lease.
func (a *AckTx) Withhold(delay time.Duration) error {
	_, err := a.tx.Exec(a.ctx, statement("withhold"), a.Cursor.ID, delay.Milliseconds())
	return err
}

// withholding is a retry delay that a bundle starts after it has moved its cursors.
type withholding struct {
	cursor int64
	delay  time.Duration
}

// Withhold is AckTx.Withhold for the cursor at the index. It takes effect when the bundle commits.
func (t *BundleTx) Withhold(cursor int, delay time.Duration) {
	t.withheld = append(t.withheld, withholding{t.Cursors[cursor].ID, delay})
}

// Isolation is the state of a cursor whose records are redelivered one at a time after a lease expired, or after
// failures that left earlier records unacknowledged.
type Isolation struct {
	// To is the last offset to deliver alone, and Offset the one most recently delivered alone. Both are -1 without isolation.
	To, Offset int64
	// Attempts is the number of deliveries counted for each record when isolation began.
	Attempts int
}

// Isolation reads the cursor's state.
func (a *AckTx) Isolation() (state Isolation, err error) {
	err = a.tx.QueryRow(a.ctx, statement("isolation_read"), a.Cursor.ID, a.Cursor.Generation).Scan(&state.To, &state.Offset, &state.Attempts)
	if errors.Is(err, pgx.ErrNoRows) {
		return Isolation{To: -1, Offset: -1}, nil
	}
	return state, err
}

// Isolate stores the state and shrinks the lease to the record at state.Offset. attempt and repeated are as in Claiming.
func (a *AckTx) Isolate(state Isolation, attempt int, repeated int64) error {
	_, err := a.tx.Exec(a.ctx, statement("isolation_write"), a.Cursor.ID, a.Cursor.Generation, state.To, state.Offset, state.Attempts, attempt, repeated)
	return err
}

// BeginIsolation has the records up to an offset redelivered singly. attempts is as in Isolation.
func (a *AckTx) BeginIsolation(to int64, attempts int) error {
	_, err := a.tx.Exec(a.ctx, statement("isolation_begin"), a.Cursor.ID, a.Cursor.Generation, to, attempts)
	return err
}

// BeginIsolation is AckTx.BeginIsolation for the cursor at the index. It takes effect when the bundle commits.
func (t *BundleTx) BeginIsolation(cursor int, to int64, attempts int) {
	c := &t.Cursors[cursor]
	t.batch.Queue(statement("isolation_begin"), c.ID, c.Generation, to, attempts)
}

// UndoClaims ends the lease on the claimed cursors and counts none of their records as delivered.
func (d *DB) UndoClaims(ctx context.Context, lease uuid.UUID, claims []Claiming) error {
	cursors, repeated := make([]int64, len(claims)), make([]int64, len(claims))
	for i, c := range claims {
		cursors[i], repeated[i] = c.Cursor, c.Repeated
	}
	return d.write(ctx, func(tx pgx.Tx) error {
		batch := lockLease(lease, cursors)
		batch.Queue(statement("undo_claims"), [16]byte(lease), cursors, repeated)
		return tx.SendBatch(ctx, batch).Close()
	})
}

// Recount makes the next message's delivery attempts equal its failures, and those of later messages 0. Call it after Write.
func (a *AckTx) Recount() error { return a.RecountAt(-1) }

// RecountAt is Recount for a next message at the offset, which filtered or removed records may precede.
func (a *AckTx) RecountAt(offset int64) error {
	_, err := a.tx.Exec(a.ctx, statement("recount"), a.Cursor.ID, offset)
	return err
}

// recounting is a RecountAt that a bundle runs after it has moved its cursors.
type recounting struct{ cursor, offset int64 }

// Recount is AckTx.Recount for the cursor at the index. It takes effect when the bundle commits.
func (t *BundleTx) Recount(cursor int) { t.RecountAt(cursor, -1) }

// RecountAt is AckTx.RecountAt for the cursor at the index. It takes effect when the bundle commits.
func (t *BundleTx) RecountAt(cursor int, offset int64) {
	t.recounted = append(t.recounted, recounting{t.Cursors[cursor].ID, offset})
}
