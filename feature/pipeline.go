package feature

import (
	"context"

	"github.com/jackc/pgx/v5"

	"waggle/broker"
	"waggle/pg"
)

// Pipeline is work whose first statements depend on no result, and so can share the round trip that begins their
// transaction. It adds them to the batch, and returns the rest of the work. It is called for each attempt.
type Pipeline func(*pgx.Batch) Finish

// Finish runs after a Pipeline's statements and before the commit. Its error rolls the transaction back.
type Finish func(context.Context, *pg.BundleTx) error

// Append runs the work as the request's Prepare and Claim, in the transaction that appends its messages.
func (p Pipeline) Append(ctx context.Context, b *broker.Broker, request broker.AppendRequest) error {
	var finish Finish
	request.Prepare = func(batch *pgx.Batch) { finish = p(batch) }
	request.Claim = func(ctx context.Context, tx *pg.BundleTx) error { return finish(ctx, tx) }
	return b.Append(ctx, request)
}

// Join runs the work in a transaction that has begun, which takes a round trip.
func (p Pipeline) Join(ctx context.Context, tx *pg.BundleTx) error {
	var batch pgx.Batch
	finish := p(&batch)
	if err := tx.Tx().SendBatch(ctx, &batch).Close(); err != nil {
		return err
	}
	return finish(ctx, tx)
}
