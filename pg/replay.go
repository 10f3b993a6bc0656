package pg

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/domain/audit"
)

// FindDeadLetter returns the dead letter of the tenant, nil when there is none.
func (d *DB) FindDeadLetter(ctx context.Context, tenant uuid.UUID, id int64) (*ListedDeadLetter, error) {
	return first(ctx, d.pool, "find_dead_letter", pgx.RowToStructByPos[ListedDeadLetter], id, [16]byte(tenant))
}

// DeleteDeadLetter deletes a dead letter of any tenant, and reports whether it existed.
func (d *DB) DeleteDeadLetter(ctx context.Context, id int64) (deleted bool, err error) {
	err = d.write(ctx, func(tx pgx.Tx) error {
		rows, err := takeDeadLetter(ctx, tx, id)
		audit.Count(tx, "deadLetters", rows)
		deleted = rows > 0
		return err
	})
	return deleted, err
}

// TakeDeadLetter removes a dead letter when the bundle commits; false when it is gone already.
func (t *BundleTx) TakeDeadLetter(id int64) (there bool, err error) {
	rows, err := takeDeadLetter(t.ctx, t.conn, id)
	if err != nil {
		return false, fmt.Errorf("take dead letter: %w", err)
	}
	return rows > 0, nil
}

func takeDeadLetter(ctx context.Context, tx Tx, id int64) (rows int64, err error) {
	batch := &pgx.Batch{}
	batch.Queue(statement("lock_dead_letter"), id)
	batch.Queue(statement("take_dead_letter"), id).Exec(func(tag pgconn.CommandTag) error {
		rows = tag.RowsAffected()
		return nil
	})
	err = tx.SendBatch(ctx, batch).Close()
	return rows, err
}
