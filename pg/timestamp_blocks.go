package pg

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/migration"
)

// timestampBlockBatch bounds the rows that one transaction deletes.
const timestampBlockBatch = 10_000

// CleanTimestampBlocks deletes a batch of the maxima that searches by time have stored for records that are gone.
func (f *Fenced) CleanTimestampBlocks(ctx context.Context) (rows int64, more bool, err error) {
	if !f.db.HasStep(migration.KafkaTransactions) {
		return 0, false, nil
	}

	err = f.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		deleted, err := tx.Exec(ctx, statement("clean_timestamp_blocks"), timestampBlockBatch)
		rows = deleted.RowsAffected()
		return err
	})
	if err != nil {
		return 0, false, fmt.Errorf("delete timestamp blocks: %w", err)
	}
	return rows, rows == timestampBlockBatch, nil
}
