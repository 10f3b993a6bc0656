package store

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// LetterIdentity is what the idempotency key of a dead letter's job follows from, apart from its headers.
type LetterIdentity struct {
	// ID is the dead letter's.
	ID int64
	// MessageID and TransactionID are those that its message was delivered with.
	MessageID     uuid.UUID
	TransactionID string
}

// LetterIdentities leaves out the dead letters that are gone.
func LetterIdentities(ctx context.Context, db *pg.DB, letters []int64) ([]LetterIdentity, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[LetterIdentity], sql("letter_identities"), letters)
}

// LockTaskGroups locks the groups tasks of some queues, as far as they exist.
func LockTaskGroups(ctx context.Context, tx pg.Tx, queues []int64) error {
	_, err := tx.Exec(ctx, sql("lock_task_groups"), queues)
	return err
}

// ForgetSteps deletes the steps that the job of each dead letter has in the queues, unless the dead letter is gone.
// jobs are idempotency keys. It needs migration.Steps, and the locks of the queues' groups tasks.
func ForgetSteps(ctx context.Context, tx pg.Tx, queues, letters []int64, jobs []uuid.UUID) error {
	_, err := tx.Exec(ctx, sql("forget_steps"), queues, letters, jobs)
	return err
}

// ForgetMessages follows ForgetSteps, and does the same for the messages to those jobs. It needs migration.Workflows.
func ForgetMessages(ctx context.Context, tx pg.Tx, queues, letters []int64, jobs []uuid.UUID) error {
	_, err := tx.Exec(ctx, sql("forget_messages"), queues, letters, jobs)
	return err
}
