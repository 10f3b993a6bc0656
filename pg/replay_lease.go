package pg

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// maxDueReplays is how many partitions DueReplays returns.
const maxDueReplays = 16

// HoldsReplay reports whether the cursor's live lease is that of a replay. Only such a lease holds nothing of the log.
func (c *Cursor) HoldsReplay() bool { return c.Live && c.BatchEnd <= c.Committed }

// ReplayQuery asks for the due replays of a group with partition delivery.
type ReplayQuery struct {
	// Queue and Group are row IDs.
	Queue, Group int64
	// GroupName is the group's name.
	GroupName string
	// Partitions is nil for all partitions.
	Partitions []int64
	// Lease, if not zero, is a lease of the caller that a replay may replace.
	Lease uuid.UUID
}

// DueReplays returns some partitions whose first replay can be leased, the longest waiting first. pending is false
// if the group has no replays at all.
func (d *DB) DueReplays(ctx context.Context, q ReplayQuery) (partitions []int64, pending bool, err error) {
	history := d.history.Load()
	bound := d.replays.due.get(q.Group)
	if bound.history == history && time.Now().Before(bound.expires) {
		partitions, pending, err = d.dueReplaysFrom(ctx, q, bound)
		if pending || err != nil {
			return partitions, pending, err
		}
	}
	return d.dueReplaysFrom(ctx, q, dueBound{history: history, expires: time.Now().Add(dueBoundLifetime)})
}

// dueReplaysFrom is DueReplays from a bound on, which it advances.
func (d *DB) dueReplaysFrom(ctx context.Context, q ReplayQuery, bound dueBound) ([]int64, bool, error) {
	next := bound
	next.searchesLeft = max(bound.searchesLeft-1, 0)

	// This must precede the search, which then sees every replay from before that time.
	if bound.searchesLeft == 0 {
		quiet, err := first(ctx, patient{d, d.pool}, "replay_quiet", pgx.RowTo[time.Time], q.Group)
		if err != nil {
			return nil, false, err
		}
		if quiet != nil {
			next.at = *quiet
			next.searchesLeft = searchesPerBound
		}
	}

	type answer struct {
		Earliest   *time.Time
		Partitions []int64
	}
	found, err := first(ctx, patient{d, d.pool}, "replay_due", pgx.RowToStructByPos[answer],
		q.Queue, q.GroupName, q.Group, q.Partitions, leaseOrNull(q.Lease), maxDueReplays, bound.at)
	if err != nil || found.Earliest == nil {
		return nil, false, err
	}

	if found.Earliest.Before(next.at) {
		next.at = *found.Earliest
	}
	d.replays.due.set(q.Group, next)
	return found.Partitions, true, nil
}

// leaseOrNull keeps the zero UUID from matching the lease of a retry delay.
func leaseOrNull(lease uuid.UUID) *[16]byte {
	if lease == uuid.Nil {
		return nil
	}
	return (*[16]byte)(&lease)
}

// Replay is a pending replay of a group with partition delivery.
type Replay struct {
	// ID is the replay's row ID.
	ID int64
	// Offset is the original message's.
	Offset int64
	// MessageID is the original message's.
	MessageID uuid.UUID
	// TransactionID and ProducerSub are the original message's.
	TransactionID, ProducerSub string
	// Payload is stored as in a dead letter. Only DeliverableReplay reads it.
	Payload []byte
	// Sealed says that Payload is encrypted.
	Sealed bool
	// PushedAt is when the original message was pushed.
	PushedAt time.Time
	// Lease is that of the last delivery, unless it was acknowledged.
	Lease uuid.UUID
	// Attempts, Failures and Expiries count deliveries, failed acks and expired leases.
	Attempts, Failures, Expiries int
	// Deliverable says that the replay is due and its partition is free.
	Deliverable bool
}

// DeliverableReplay returns the first replay of the cursor's partition if it can be leased now, and otherwise nil. It
// may replace the lease own, if that is not zero.
func (a *AckTx) DeliverableReplay(partition int64, group string, own uuid.UUID) (*Replay, error) {
	replay, err := a.firstReplay(partition, group, own, true)
	if replay == nil || !replay.Deliverable {
		return nil, err
	}
	return replay, nil
}

// FirstReplay returns the first replay of the cursor's partition, or nil.
func (a *AckTx) FirstReplay(partition int64, group string) (*Replay, error) {
	return a.firstReplay(partition, group, uuid.Nil, false)
}

// LeasedReplay returns the replay that the cursor's lease holds, or nil.
func (a *AckTx) LeasedReplay(partition int64, group string) (*Replay, error) {
	replay, err := a.FirstReplay(partition, group)
	if replay == nil || replay.Lease == uuid.Nil || replay.Lease != a.Cursor.Lease {
		return nil, err
	}
	return replay, nil
}

func (a *AckTx) firstReplay(partition int64, group string, own uuid.UUID, withPayload bool) (*Replay, error) {
	type row struct {
		Replay
		IsFirst bool
	}
	readFrom := func(id int64) (*row, error) {
		return first(a.ctx, a.tx, "replay_first", pgx.RowToStructByPos[row],
			partition, group, a.Cursor.ID, leaseOrNull(own), withPayload, id)
	}

	bound := a.replays.first.get(a.Cursor.ID)
	found, err := readFrom(bound)
	if err == nil && bound > 0 && (found == nil || !found.IsFirst) { // as after a restore
		found, err = readFrom(0)
	}
	if found == nil {
		return nil, err
	}

	a.replays.first.set(a.Cursor.ID, found.ID)
	return &found.Replay, nil
}

// LeaseReplay counts a delivery, and stores r.Lease and r.Expiries. leaseRow says that the lease ID does not name the
// cursor.
func (a *AckTx) LeaseReplay(r *Replay, seconds int, leaseRow bool) error {
	_, err := a.tx.Exec(a.ctx, statement("replay_lease"),
		r.ID, a.Cursor.ID, [16]byte(r.Lease), seconds, r.Expiries, leaseRow)
	return err
}

// RetryReplay ends the replay's lease, stores r.Attempts and r.Failures, and makes it due after the delay.
func (a *AckTx) RetryReplay(r *Replay, delay time.Duration) error {
	_, err := a.tx.Exec(a.ctx, statement("replay_retry"), r.ID, r.Attempts, r.Failures, delay.Milliseconds())
	if err != nil {
		return err
	}
	return a.releaseReplay(r)
}

// SettleReplay deletes the replay and ends its lease. If cause is not empty, it becomes a dead letter again.
func (a *AckTx) SettleReplay(r *Replay, cause string) error {
	var text []byte
	if cause != "" {
		text = []byte(cause)
	}

	if _, err := a.tx.Exec(a.ctx, statement("replay_settle"), r.ID, text, r.Failures); err != nil {
		return err
	}
	return a.releaseReplay(r)
}

func (a *AckTx) releaseReplay(r *Replay) error {
	if r.Lease == uuid.Nil || r.Lease != a.Cursor.Lease {
		return nil
	}
	return a.Write(a.Cursor.Committed, true, a.Cursor.Retry)
}

// UndoClaim is UndoClaims for the locked cursor.
func (a *AckTx) UndoClaim(lease uuid.UUID, repeated int64) error {
	_, err := a.tx.Exec(a.ctx, statement("undo_claims"), [16]byte(lease), []int64{a.Cursor.ID}, []int64{repeated})
	return err
}
