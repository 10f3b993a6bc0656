package store

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"

	"waggle/feature"
	"waggle/pg"
)

// ErrLost means that another broker has taken the partition, or that the work is no longer wanted.
var ErrLost = errors.New("the partition is no longer held")

// Lease is one attempt's hold on a partition. Its methods return ErrLost once another attempt has claimed the
// partition. Expiry only allows such a claim, so no clock decides what is written.
type Lease struct {
	env       feature.Env
	group     Group
	partition int64
	holder    [16]byte
}

// Claim takes a partition if it is still as the scan saw it, and otherwise returns ErrLost.
func Claim(ctx context.Context, env feature.Env, g Group, p Partition, length time.Duration) (*Lease, error) {
	l := &Lease{env: env, group: g, partition: p.ID, holder: uuid.New()}
	return l, l.write(ctx, "claim", p.ID, g.ID, l.holder, length.Seconds(), p.Archived, p.Plan.Name,
		g.Name, p.CreatedAt, p.Start, p.End)
}

// QueueID returns the row ID of the partition's queue.
func (l *Lease) QueueID() int64 { return l.group.QueueID }

// Extend makes the lease end after length, which may be sooner than before.
func (l *Lease) Extend(ctx context.Context, length time.Duration) error {
	return l.write(ctx, "extend", l.partition, l.group.Name, l.holder, length.Seconds())
}

// Hold makes the lease last for at least length. It never shortens it.
func (l *Lease) Hold(ctx context.Context, length time.Duration) error {
	return l.write(ctx, "hold", l.partition, l.group.Name, l.holder, length.Seconds())
}

// Plan commits to an object. It must succeed after the messages were read and before every upload.
func (l *Lease) Plan(ctx context.Context, p Plan) error {
	return l.write(ctx, "plan", l.partition, l.group.Name, l.holder, p.Name, p.Start, p.End, p.Bytes, p.Sum)
}

// Drop forgets the plan. The caller must know that no upload of it has succeeded, or ever will.
func (l *Lease) Drop(ctx context.Context) error {
	return l.write(ctx, "drop", l.partition, l.group.Name, l.holder)
}

// Cut gives the plan an earlier end, and the size and sum that go with it. Its name stays.
func (l *Lease) Cut(ctx context.Context, end, bytes, sum int64) error {
	return l.write(ctx, "cut", l.partition, l.group.Name, l.holder, end, bytes, sum)
}

// Complete records that everything below end is archived, acknowledges it, and ends the lease.
func (l *Lease) Complete(ctx context.Context, end int64) error {
	return l.write(ctx, "complete", l.partition, l.group.Name, l.holder, end, l.group.ID)
}

func (l *Lease) write(ctx context.Context, statement string, args ...any) error {
	var held bool
	err := l.env.Transact(ctx, func(ctx context.Context, tx *pg.BundleTx) error {
		tag, err := tx.Tx().Exec(ctx, sql(statement), args...)
		held = tag.RowsAffected() > 0
		return err
	})
	if err == nil && !held {
		return ErrLost
	}
	return err
}
