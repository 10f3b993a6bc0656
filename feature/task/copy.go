package task

import (
	"context"
	"crypto/sha256"
	"slices"

	"github.com/google/uuid"

	"waggle/feature/job"
	"waggle/feature/task/store"
	"waggle/feature/timer"
	"waggle/internal/domain/copyinfo"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// A copied job keeps its message ID, so the row of its unique value is valid at the target as it is.

// ExportUnique returns the values that name a job of the queue, among the tenant's next ones by digest. next is nil at
// the end of the list.
func (s *Service) ExportUnique(
	ctx context.Context, tenant uuid.UUID, queue string, after []byte,
) (values []copyinfo.Unique, next []byte, _ error) {
	rows, err := store.Export(ctx, s.env.DB, tenant, after, copyinfo.PageRows)
	if err != nil {
		return nil, nil, err
	}

	for _, row := range rows {
		next = row.Digest
		if !slices.ContainsFunc(row.Jobs, func(holder store.Holder) bool { return holder.Queue == queue }) {
			continue
		}

		value := copyinfo.Unique{Digest: row.Digest, Owner: row.Owner, Request: row.Request}
		for _, holder := range row.Jobs {
			if err := grant.Require(ctx, grant.ToInspect(holder.Queue)); err != nil {
				return nil, nil, err
			}
			value.Jobs = append(value.Jobs, copyinfo.Holder{
				Queue: holder.Queue, Partition: holder.Partition,
				TransactionID: holder.TransactionID, MessageID: holder.MessageID,
			})
		}
		values = append(values, value)
	}
	return values, next, nil
}

// ImportUnique stores values, except where a later job holds them. It needs the manage grant for the queues of the
// jobs that it adds or replaces, because a digest does not show its app.
func (s *Service) ImportUnique(ctx context.Context, tenant uuid.UUID, values []copyinfo.Unique) error {
	rows := make([]store.Row, len(values))
	for i := range values {
		var err error
		if rows[i], err = rowOf(ctx, &values[i]); err != nil {
			return err
		}
	}

	return s.env.Transact(ctx, func(ctx context.Context, tx *pg.BundleTx) error {
		replaced, err := store.Import(ctx, tx.Tx(), tenant, rows)
		for _, queue := range replaced {
			if err := grant.Require(ctx, grant.ToManage(queue)); err != nil {
				return err
			}
		}
		return err
	})
}

func rowOf(ctx context.Context, value *copyinfo.Unique) (store.Row, error) {
	if len(value.Digest) != sha256.Size || len(value.Jobs) == 0 || len(value.Jobs) > maxHolders {
		return store.Row{}, job.Invalid("unique: a value needs a digest of %d bytes, and 1 to %d jobs",
			sha256.Size, maxHolders)
	}

	row := store.Row{Digest: value.Digest, Owner: append([]byte{}, value.Owner...), Request: value.Request}
	for _, holder := range value.Jobs {
		if _, isOfApp := taskinfo.AppOf(holder.Queue); !isOfApp {
			return store.Row{}, job.Invalid("unique: a job's queue must be APP.high, APP.normal or APP.low")
		}
		if err := grant.Require(ctx, grant.ToManage(holder.Queue)); err != nil {
			return store.Row{}, err
		}
		row.Jobs = append(row.Jobs, store.Holder{
			Queue: holder.Queue, Partition: holder.Partition, TransactionID: holder.TransactionID,
			MessageID: holder.MessageID,
			TimerKey:  timer.KeyOfPush(false, []byte(holder.Partition), holder.TransactionID),
		})
	}
	return row, nil
}
