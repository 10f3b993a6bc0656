package pg

import (
	"context"
	"fmt"

	"waggle/internal/storage/sweep"
)

// timestampBlockBatch bounds the rows that one transaction deletes.
const timestampBlockBatch = 10_000

// CleanTimestampBlocks deletes a batch of the maxima that searches by time have stored for records that are gone.
func (f *Fenced) CleanTimestampBlocks(ctx context.Context) (rows int64, more bool, err error) {
	rows, more, err = sweep.Run(ctx, f, statement("clean_timestamp_blocks"), timestampBlockBatch)
	if err != nil {
		return 0, false, fmt.Errorf("delete timestamp blocks: %w", err)
	}
	return rows, more, nil
}
