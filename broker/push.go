package broker

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Check is Precheck with the queue's options loaded from the database.
func (b *Broker) Check(ctx context.Context, tenant uuid.UUID, item *PushItem) error {
	return b.commits.Check(ctx, tenant, item)
}

// Precheck returns the permanent error that storing the item would give, as far as the broker knows without the
// database.
func (b *Broker) Precheck(tenant uuid.UUID, item *PushItem) error {
	return b.commits.Precheck(tenant, item)
}

// CheckLanes returns an error if the last flush of a lane failed and the flush pool still cannot write. It sends no
// statement while flushes succeed.
func (b *Broker) CheckLanes(ctx context.Context) error {
	return b.commits.CheckLanes(ctx)
}

// Push stores the items, and returns their results at the same indexes. The items of one partition are stored all or
// none. Push returns when each is durable or has failed; ctx bounds only the wait for admission capacity.
func (b *Broker) Push(ctx context.Context, tenant uuid.UUID, producerSub string, items []PushItem) []PushResult {
	return b.commits.Push(ctx, tenant, producerSub, items)
}

// WatchMemory is for servers that keep requests in limited memory. While isScarce reports true, pushes to queues with
// storage=direct stop waiting for slow uploads, and are written to the database. isScarce must not block.
//
// b may be nil, as it is for a spool that has started without the database.
func (b *Broker) WatchMemory(isScarce func() bool) {
	if b != nil {
		b.commits.WatchMemory(isScarce)
	}
}

// StartLookup begins a lookup. Like a push, it creates missing queues and partitions. Call it outside a transaction.
func (b *Broker) StartLookup(ctx context.Context, tenant uuid.UUID, items []PushItem) (*IDLookup, error) {
	return b.commits.StartLookup(ctx, tenant, items)
}

// FinishLookups completes the lookups in one statement. Afterwards they cover every message that was committed before
// the call. It may be called again, in another attempt of the transaction.
func (b *Broker) FinishLookups(ctx context.Context, tx *pg.BundleTx, lookups []*IDLookup) error {
	return b.commits.FinishLookups(ctx, tx, lookups)
}

// QueueLookups is FinishLookups without a round trip of its own. It adds the statement to a batch of the transaction,
// and returns the function to call once that has been sent.
func (b *Broker) QueueLookups(batch *pgx.Batch, lookups []*IDLookup) (finish func(*pg.BundleTx) error) {
	return b.commits.QueueLookups(batch, lookups)
}
