package pg

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
)

// A replay may be the only copy of its message. An operation that discards a group's unfinished messages therefore
// turns its replays back into dead letters.

// nameRange selects partitions by name.
type nameRange struct {
	from      string
	inclusive bool
	// to is inclusive, and nil for no bound.
	to *string
}

var allNames = nameRange{inclusive: true}

// ReturnReplays turns all pending replays of the queue back into dead letters.
func (d *DB) ReturnReplays(ctx context.Context, queue int64) error {
	hold := func(tx pgx.Tx) (int64, error) { return queue, holdQueue(ctx, tx, queue) }
	if err := d.returnManySuspended(ctx, hold, taskinfo.Group, suspendedScope{}); err != nil {
		return err
	}

	return d.write(ctx, func(tx pgx.Tx) error {
		if err := holdQueue(ctx, tx, queue); err != nil {
			return err
		}

		groups, err := collect(ctx, tx, "replay_hold_groups", pgx.RowTo[string], queue)
		if err != nil {
			return err
		}
		return returnReplays(ctx, tx, queue, groups, allNames)
	})
}

// returnReplays needs the groups to be locked, with a new generation.
func returnReplays(ctx context.Context, tx pgx.Tx, queue int64, groups []string, partitions nameRange) error {
	selection := []any{queue, groups, partitions.from, partitions.inclusive, partitions.to}
	for _, step := range []statementName{"replay_return_lock", "replay_return_hold"} {
		if _, err := tx.Exec(ctx, statement(step), selection...); err != nil {
			return fmt.Errorf("%s: %w", step, err)
		}
	}
	if err := recordReturnedJobs(ctx, tx, selection); err != nil {
		return fmt.Errorf("record suspended jobs: %w", err)
	}
	if _, err := tx.Exec(ctx, statement("replay_return"), selection...); err != nil {
		return fmt.Errorf("replay_return: %w", err)
	}
	return nil
}

func (d *DB) deleteReplays(ctx context.Context, tx pgx.Tx, queue int64) error {
	if d.HasStep(migration.ReplayedJobs) { // otherwise the rows expire
		if _, err := tx.Exec(ctx, statement("replay_delete_copies"), queue); err != nil {
			return err
		}
	}

	_, err := tx.Exec(ctx, statement("replay_delete_queue"), queue)
	return err
}

// withoutReplays returns those of the locked partitions that have no replay.
func withoutReplays(ctx context.Context, tx pgx.Tx, partitions []int64) ([]int64, error) {
	return collect(ctx, tx, "replay_free_partitions", pgx.RowTo[int64], partitions)
}

func replaysHaveMetadata(ctx context.Context, tx pgx.Tx, queue int64) (found bool, err error) {
	err = tx.QueryRow(ctx, statement("replay_has_metadata"), queue).Scan(&found)
	return found, err
}
