package pg

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// rememberIfEncrypted keeps the name of an encrypted queue that is being deleted, and removes names that are no longer
// needed.
func rememberIfEncrypted(ctx context.Context, tx pgx.Tx, queue int64) error {
	remembered, err := tx.Exec(ctx, statement("delete_queue_remember"), queue)
	if err != nil {
		return fmt.Errorf("delete_queue_remember: %w", err)
	}
	if remembered.RowsAffected() == 0 {
		return nil
	}

	if _, err := tx.Exec(ctx, statement("delete_queue_forget")); err != nil {
		return fmt.Errorf("delete_queue_forget: %w", err)
	}
	return nil
}
