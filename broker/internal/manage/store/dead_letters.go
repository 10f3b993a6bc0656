package store

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/audit"
	"waggle/internal/domain/grant"
	"waggle/pg"
)

// DeleteBuried removes every dead letter of the message and counts them.
func DeleteBuried(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, partition int64, transactionID string, messageID uuid.UUID,
) (rows int64, err error) {
	err = db.Write(ctx, func(tx pg.Tx) error {
		queues, err := pg.Collect(ctx, tx, pgx.RowTo[string], sql("delete_buried"),
			partition, [16]byte(tenant), transactionID, [16]byte(messageID))
		rows = int64(len(queues))
		if err != nil || rows == 0 {
			return err
		}

		details := audit.Values{"transactionId": transactionID, "deadLetters": rows}
		audit.Stage(tx, audit.Change{Tenant: tenant, Action: "dlq.delete", Queue: queues[0], Details: details})
		return grant.Require(ctx, grant.ToManage(queues[0]))
	})
	if err != nil {
		return 0, fmt.Errorf("delete dead letters of a message: %w", err)
	}
	return rows, nil
}

// LetterDeletion selects the dead letters to delete.
type LetterDeletion struct {
	Queue pg.QueueName
	// Row spares a queue that has another row ID. With 0, any ID matches.
	Row int64
	// Group is nil for all groups.
	Group *string
	// Before, unless it is nil, spares the dead letters that failed at or after this time.
	Before *time.Time
}

// DeleteDeadLetters removes up to limit dead letters, and counts them.
func DeleteDeadLetters(ctx context.Context, db *pg.DB, of LetterDeletion, limit int) (rows int64, err error) {
	tenant := [16]byte(of.Queue.Tenant)
	rows, err = removeLetters(ctx, db, "delete_dead_letters", tenant, of.Queue.Name, of.Group, limit, of.Row, of.Before)
	if err != nil {
		return 0, fmt.Errorf("delete dead letters: %w", err)
	}
	return rows, nil
}

// removeLetters runs a statement that deletes dead letters, and counts them for the audit trail.
func removeLetters(ctx context.Context, db *pg.DB, name string, args ...any) (rows int64, err error) {
	err = db.Write(ctx, func(tx pg.Tx) error {
		tag, err := tx.Exec(ctx, sql(name), args...)
		rows = tag.RowsAffected()
		audit.Count(tx, "deadLetters", rows)
		return err
	})
	return rows, err
}
