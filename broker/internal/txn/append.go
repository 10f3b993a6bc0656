package txn

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/commit"
	"waggle/broker/segment"
	"waggle/pg"
)

// AppendRequest holds accepted messages of any tenants and queues.
type AppendRequest struct {
	Messages []commit.Accepted
	// KeepDuplicates skips deduplication. Later pushes are still checked against these messages.
	KeepDuplicates bool
	// NoWait fails with fault.Contention instead of waiting for a lock that is held for long.
	NoWait bool
	// IgnoreSizeLimit is for messages that have been acknowledged. Otherwise a full queue gives a *QueuesFullError.
	IgnoreSizeLimit bool
	// RecordPlaces lets the status of a job find these messages by their IDs.
	RecordPlaces bool
	// Placed, if set, gets the partition's row ID and the offset of each message, before each call of Claim.
	Placed func(index int, partition, offset int64)
	// Prepare, if set, adds statements to the first round trip of each attempt, after those that lock the partitions.
	// Their results are there when Claim runs.
	Prepare func(*pgx.Batch)
	// Claim runs in the transaction, after the partitions are locked. It must fail if the messages have been appended
	// before: that makes a retry safe. It may run several times. Its error rolls the transaction back and is returned
	// by Append.
	Claim func(context.Context, *pg.BundleTx) error
}

// Append stores the messages in one transaction, in order and under their own IDs. Queues that deduplicate drop the
// duplicates. CauseOf classifies the error. The caller bounds the size of the request.
func (svc *Service) Append(ctx context.Context, request AppendRequest) error {
	results := make([]commit.PushResult, len(request.Messages))
	place := func(ctx context.Context) ([]*commit.Batch, error) {
		return svc.commits.PlaceAccepted(ctx, request.Messages, results)
	}
	pushes := svc.commits.BatchPushes(place,
		commit.TxOptions{DropDuplicates: true, KeepDuplicates: request.KeepDuplicates})

	u := svc.newBundle(Bundle{Pushes: pushes})
	u.noWait = request.NoWait
	u.prepare = request.Prepare
	u.ignoreSizeLimit = request.IgnoreSizeLimit
	u.Also = func(ctx context.Context, tx *pg.BundleTx) error {
		if request.Placed != nil {
			for i, place := range pushes.Places(tx, results) {
				request.Placed(i, place.Partition, place.Offset)
			}
		}
		if request.Claim != nil {
			if err := request.Claim(ctx, tx); err != nil {
				return err
			}
		}
		if request.RecordPlaces && len(results) > 0 {
			pushes.RecordPlaces(tx, request.Messages, results)
		}
		return nil
	}

	if err := svc.db.Reloading(ctx, u.run); err != nil {
		return err
	}
	pushes.Count()
	svc.commits.CountResults(results)
	return nil
}

// Reject stores a dead letter for a message that never entered the log. Repeating it with the same transaction ID
// stores no second one.
func (svc *Service) Reject(ctx context.Context, tenant uuid.UUID, item commit.PushItem, group, cause string) error {
	return svc.db.Reloading(ctx, func(ctx context.Context) error { return svc.reject(ctx, tenant, item, group, cause) })
}

func (svc *Service) reject(ctx context.Context, tenant uuid.UUID, item commit.PushItem, group, cause string) error {
	// No append checks the queue's version here, so the cached options could miss that encryption has been enabled.
	svc.catalog.Invalidate(catalog.QueueKey{Tenant: tenant, Name: item.Queue})
	groups, err := svc.commits.PlaceAccepted(ctx, []commit.Accepted{{PushItem: item, Tenant: tenant}},
		make([]commit.PushResult, 1))
	if err != nil {
		return err
	}
	q, p := groups[0].Target()
	hash := segment.HashOf(item.TransactionID)
	letter := pg.DeadLetter{
		Queue: q.ID, Partition: p.ID, Group: group, MessageID: uuid.New(), TransactionID: item.TransactionID,
		Payload: item.Payload, Error: cause, PushedAt: time.Now(),
		Offset: -1 - int64(binary.BigEndian.Uint64(hash[:])>>12), // no record has a negative offset
	}
	if err := svc.codec.EncodeLetterOf(q, &letter, item.Metadata, false); err != nil {
		return err
	}
	return svc.Append(ctx, AppendRequest{Claim: func(_ context.Context, tx *pg.BundleTx) error {
		tx.Bury(letter)
		return nil
	}})
}
