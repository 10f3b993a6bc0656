package pg

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sweep"
)

const (
	purgePartitions = 100
	purgeSegments   = 200
	purgeStates     = 2000
	// purgeBytes bounds the bodies deleted by one statement: each of them is hundreds of rows of its own inside the
	// server.
	purgeBytes = 8 << 20
)

// Purge removes segments of deleted queues and what streams remembered of them, a bounded batch in one transaction. rows
// counts both, and partitions done with. Two runs at once take different partitions.
func (f *Fenced) Purge(ctx context.Context) (rows int64, more bool, err error) {
	logs := sweep.Of(ctx, statement("purge_segments"))
	var segments sweep.Batch
	err = f.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		picked, err := Collect(ctx, tx, pgx.RowTo[int64], statement("purge_pick"), purgePartitions)
		if err != nil || len(picked) == 0 {
			return err
		}
		segments, err = logs.Delete(ctx, tx, purgeSegments, picked, int64(purgeBytes))
		if err != nil {
			return err
		}
		states, err := tx.Exec(ctx, statement("purge_states"), picked, purgeStates, int64(purgeBytes))
		if err != nil {
			return err
		}
		partitions, err := tx.Exec(ctx, statement("purge_finish"), picked)
		if err != nil {
			return err
		}
		rows = segments.Rows + states.RowsAffected() + partitions.RowsAffected()
		more = len(picked) == purgePartitions || partitions.RowsAffected() < int64(len(picked))
		return nil
	})
	if err != nil {
		return 0, false, fmt.Errorf("purge: %w", err)
	}

	logs.Advance(segments)
	return rows, more && rows > 0, nil
}
