package manage

import (
	"context"
	"errors"
	"strings"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/manage/store"
	"waggle/pg"
)

// sqsFIFOSuffix ends the names of the queues in which SQS sends are deduplicated.
const sqsFIFOSuffix = ".fifo"

// forgetSkippedSends runs forgetSQSSends for the messages that a seek of all of SQSGroup has passed. A seek of one
// partition counts as deleting them instead, because the other partitions still hold their messages. So does a seek to
// an offset: `waggle copy` passes settled messages that way.
func (svc *Service) forgetSkippedSends(ctx context.Context, seek pg.Seek, queueID int64) error {
	if seek.Group != contract.SQSGroup || seek.Partition != nil || seek.Offset != nil {
		return nil
	}

	var before *time.Time
	if !seek.ToEnd {
		before = &seek.At
	}
	return svc.forgetSQSSends(ctx, catalog.QueueKey{Tenant: seek.Queue.Tenant, Name: seek.Queue.Name}, queueID, before)
}

// forgetSQSSends frees the deduplication IDs of the messages that a FIFO queue stored before a time, or until now if
// that is nil. Otherwise a send would be dropped in favour of an original that is never delivered. Pushes of other
// protocols keep their deduplication window.
//
// Call it after discarding the messages, so that none is newer than the time, and also if only some were discarded.
func (svc *Service) forgetSQSSends(ctx context.Context, key catalog.QueueKey, queueID int64, before *time.Time) error {
	if !strings.HasSuffix(key.Name, sqsFIFOSuffix) {
		return nil
	}

	// The messages are gone even if the caller has left.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), svc.timing.Database)
	defer cancel()
	version, err := store.ForgetSQSSends(ctx, svc.db, queueID, before)
	if errors.Is(err, pg.ErrNoQueue) {
		return nil
	}
	if err != nil {
		return err
	}

	svc.catalog.Invalidate(key)
	svc.hints.Invalidate(key.Tenant, key.Name, version)
	return nil
}

// PurgeSQSGroup moves the SQS group past all messages of exactly this queue row, and frees their deduplication IDs. It
// returns ErrUnknownQueue if the row is gone.
func (svc *Service) PurgeSQSGroup(ctx context.Context, q *catalog.Queue) error {
	ctx, cancel := context.WithTimeout(pg.InHistory(ctx, q.History), svc.timing.Bulk)
	defer cancel()

	name := pg.QueueName{Tenant: q.Tenant, Name: q.Name}
	seek := pg.Seek{Queue: name, QueueID: q.ID, Group: contract.SQSGroup, ToEnd: true, Purges: true}
	moved, err := svc.db.SeekGroup(ctx, seek, pg.SeekPageSize)
	if moved.Cursors > 0 { // some may have been moved before a failure
		svc.dispatcher.Wakes().CursorsMoved(q.Tenant, q.Name, contract.SQSGroup, moved, false)
		err = errors.Join(err, svc.forgetSkippedSends(ctx, seek, moved.Queue))
	}

	switch {
	case errors.Is(err, pg.ErrNoPartition):
		return nil
	case errors.Is(err, pg.ErrNoQueue):
		return contract.ErrUnknownQueue
	default:
		return contract.MarkUnreachable(err)
	}
}
