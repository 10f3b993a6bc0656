package store

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/pg"
	"waggle/pg/leasework"
)

// All statements of this file need migration.Workflows and the lock of the job's group. Package leasework describes
// the rows.

// Undoable is what the undos of a job say of it.
type Undoable struct {
	Place
	// Key is its idempotency key. It is zero for a job without steps.
	Key uuid.UUID
	// Ending is the state that it will end in. It is empty unless the job is undoing.
	Ending jobinfo.State
	// HasUndos says that it has a step which is not undone, and HasFailed that the undo of one has failed for good.
	HasUndos, HasFailed bool
}

// FindUndoable returns those of the jobs at the places that have steps.
func FindUndoable(ctx context.Context, tx pg.Tx, queue int64, places []Place) ([]Undoable, error) {
	partitions, offsets := placeColumns(places)
	jobs, err := pg.Collect(ctx, tx, pgx.RowToStructByPos[Undoable], statements.Text("find_undoable"),
		queue, partitions, offsets, leasework.MarkName, leasework.UndoPrefix)
	if err != nil {
		return nil, fmt.Errorf("find jobs with undos: %w", err)
	}
	return jobs, nil
}

// UndoRow is an undo, or the mark of an undoing job.
type UndoRow struct {
	// Name is the row's.
	Name string
	// State is that of an undo, or the job's ending.
	State stepinfo.State
	// Sealed says that Body is encrypted.
	Sealed bool
	Body   []byte
}

// ReadUndos returns a job's undos in the order in which they run, and then its mark. That has its body only if at most
// one undo is waiting.
func ReadUndos(ctx context.Context, tx pg.Tx, queue int64, job uuid.UUID) ([]UndoRow, error) {
	rows, err := pg.Collect(ctx, tx, pgx.RowToStructByPos[UndoRow], statements.Text("read_undos"),
		queue, job, leasework.UndoPrefix, leasework.MarkName)
	if err != nil {
		return nil, fmt.Errorf("read undos: %w", err)
	}
	return rows, nil
}

// QueueUndoing stores the mark of a job.
func QueueUndoing(tx *pg.BundleTx, queue int64, job Undoable, mark UndoRow) {
	tx.Queue(statements.Text("begin_undoing"), queue, job.Key, job.Partition, job.Offset,
		mark.Name, string(mark.State), append([]byte{}, mark.Body...), mark.Sealed, leasework.UndoPrefix)
}

// QueueUndoEnd stores how an undo has ended.
func QueueUndoEnd(tx *pg.BundleTx, queue int64, job uuid.UUID, undo UndoRow, ran time.Duration) {
	tx.Queue(statements.Text("end_undo"), queue, job,
		undo.Name, string(undo.State), append([]byte{}, undo.Body...), undo.Sealed, ran)
}

// QueueUndoingEnd forgets a job's mark, and its undone steps.
func QueueUndoingEnd(tx *pg.BundleTx, queue int64, job uuid.UUID) {
	tx.Queue(statements.Text("end_undoing"), queue, job, leasework.MarkName, leasework.UndoPrefix)
}

// QueueBody stores the replay of a job that stays an open message.
func QueueBody(tx *pg.BundleTx, key uuid.UUID, job *leasework.Suspended) {
	l := &job.Letter
	tx.Queue(statements.Text("keep_body"), l.Queue, key, l.Partition, l.Offset, l.Group, l.MessageID, l.TransactionID,
		l.ProducerSub, append([]byte{}, l.Payload...), l.Sealed, l.PushedAt, []byte(l.Error), job.Failures, job.Task,
		job.KeyHash, job.TransactionHash, job.Attempts)
}

// QueueResume makes a replay due that is not an open message, and forgets its failures.
func QueueResume(tx *pg.BundleTx, queue int64, group string, at Place) {
	tx.Queue(statements.Text("resume_replay"), queue, group, at.Partition, at.Offset)
}

// SendQueued runs the statements that wait for the commit, so that a query sees what they write.
func SendQueued(ctx context.Context, tx *pg.BundleTx) error {
	queued := *tx.Batch()
	*tx.Batch() = pgx.Batch{}
	if err := tx.Tx().SendBatch(ctx, &queued).Close(); err != nil {
		return fmt.Errorf("write steps and undos: %w", err)
	}
	return nil
}
