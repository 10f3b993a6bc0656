package pg

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// Origin names a queue that the messages of another one may have been meant for, or may come from.
type Origin struct {
	QueueName
	// Heir is the ID of the queue that receives the messages.
	Heir int64
}

// InheritEncryption returns the heirs that have an encrypted origin: a queue that was deleted after it had been
// encrypted, or an existing one, other than the heir, that has ever been encrypted.
func (d *DB) InheritEncryption(ctx context.Context, origins []Origin) ([]int64, error) {
	heirs := make([]int64, len(origins))
	tenants := make([][16]byte, len(origins))
	names := make([]string, len(origins))
	for i, o := range origins {
		heirs[i], tenants[i], names[i] = o.Heir, o.Tenant, o.Name
	}
	return collect(ctx, patient{d, d.pool}, "inherits_encryption", pgx.RowTo[int64], heirs, tenants, names)
}

// MarkEncrypted records that a queue may hold encrypted segments, whatever its options are.
func (d *DB) MarkEncrypted(ctx context.Context, queue int64) error {
	return d.exec(ctx, "mark_encrypted", queue)
}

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
