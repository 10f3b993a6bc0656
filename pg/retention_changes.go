package pg

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// maxFollowed bounds the queues whose versions retention compares, and the partitions that it lists after a change.
const maxFollowed = 20_000

// followRules puts the partitions of the queues whose options have changed on the agenda. It reports whether any queue
// may have a rule.
func (r *Retention) followRules(ctx context.Context) (bool, error) {
	type queue struct{ ID, Version int64 }
	db := r.fenced.db
	queues, err := ReadIndexed(ctx, db, pgx.RowToStructByPos[queue], statement("retention_versions"), maxFollowed)
	if err != nil {
		return false, fmt.Errorf("list queues with retention: %w", err)
	}

	versions := make(map[int64]int64, len(queues))
	var changed []int64
	for _, q := range queues {
		versions[q.ID] = q.Version
		if r.versions[q.ID] != q.Version {
			changed = append(changed, q.ID)
		}
	}

	var partitions []int64
	if len(changed) > 0 && len(r.versions) > 0 { // the first rule is followed by a whole walk
		list := statement("retention_partitions")
		partitions, err = ReadIndexed(ctx, db, pgx.RowTo[int64], list, changed, maxFollowed)
		if err != nil {
			return false, fmt.Errorf("list partitions with new retention rules: %w", err)
		}
	}

	r.versions = versions
	r.fenced.changes.Changed(partitions)
	if len(queues) == 0 || len(queues) == maxFollowed || len(partitions) == maxFollowed {
		r.removals.Reset()
	}
	return len(queues) > 0, nil
}
