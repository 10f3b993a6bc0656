package manage

import (
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/manage/store"
	"waggle/internal/domain/audit"
	"waggle/pg"
)

// DeadLetterBatch bounds how many dead letters one transaction removes.
const DeadLetterBatch = 10_000

// DeleteMessage deletes the dead letters of a message, and returns their number. The message stays in the log.
func (svc *Service) DeleteMessage(
	ctx context.Context, tenant uuid.UUID, partitionID, transactionID string,
) (letters int64, err error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), svc.timing.Database)
	defer cancel()
	wire, err := uuid.Parse(partitionID)
	if err != nil {
		return 0, nil
	}
	partition, ok := svc.ids.OpenPartition(wire)
	if !ok {
		return 0, nil
	}
	message, err := uuid.Parse(transactionID)
	if err != nil {
		message = uuid.Nil
	}
	letters, err = store.DeleteBuried(ctx, svc.db, tenant, partition, contract.CleanText(transactionID), message)
	return letters, contract.MarkUnreachable(err)
}

// DeleteDeadLetters deletes a queue's dead letters, or only one group's, and returns their number. It works in batches;
// after a failure, call it again. Unless before is nil, it spares those that failed at or after that time.
func (svc *Service) DeleteDeadLetters(
	ctx context.Context, tenant uuid.UUID, queue string, group *string, before *time.Time,
) (letters int64, err error) {
	ctx = pg.OneHistory(ctx)
	if !contract.ValidName(queue) {
		return 0, nil
	}
	if group != nil {
		text := contract.CleanText(*group)
		group = &text
	}

	name := pg.QueueName{Tenant: tenant, Name: queue}
	row, err := svc.currentRow(ctx, name)
	if err != nil {
		return 0, err
	}
	return svc.deleteDeadLetters(ctx, store.LetterDeletion{Queue: name, Row: row, Group: group, Before: before})
}

// noRow matches no queue. A deletion of nothing still runs its transaction, which waits for synchronous standbys.
const noRow = -1

// currentRow returns the row ID that a queue has now, or noRow. Work that takes several transactions names that row,
// because the queue may be deleted and created again between them.
func (svc *Service) currentRow(ctx context.Context, name pg.QueueName) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Bulk)
	defer cancel()

	rows, err := svc.db.FindQueues(ctx, []pg.QueueName{name})
	if err != nil || len(rows) == 0 {
		return noRow, contract.MarkUnreachable(err)
	}
	return rows[0].ID, nil
}

func (svc *Service) deleteDeadLetters(ctx context.Context, of store.LetterDeletion) (letters int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Bulk)
	defer cancel()

	details := audit.Values{"group": of.Group}
	if of.Before != nil {
		details["to"] = of.Before.UTC()
	}
	ctx, work := audit.Begin(ctx, audit.Change{
		Tenant: of.Queue.Tenant, Action: "dlq.purge", Queue: of.Queue.Name, Details: details,
	})
	defer func() { work.End(ctx, err) }()

	for {
		n, err := store.DeleteDeadLetters(ctx, svc.db, of, DeadLetterBatch)
		letters += n
		if err != nil || n < DeadLetterBatch {
			return letters, contract.MarkUnreachable(err)
		}
	}
}
