package schema

import (
	"context"
	"fmt"

	"waggle/internal/storage/migration"

	"github.com/jackc/pgx/v5"
)

const (
	// maxCompactedQueues is how many queues a refusal names.
	maxCompactedQueues = 20
)

// checkCompaction returns a *RefusedError if going down to target would admit builds that cannot read a compacted log.
func checkCompaction(ctx context.Context, q rowsQuerier, target int) error {
	if target >= migration.Compaction {
		return nil
	}

	names, err := collect(ctx, q, pgx.RowTo[string], sqlText("compacted_queues"), maxCompactedQueues)
	if err != nil {
		return fmt.Errorf("find compacted queues: %w", err)
	}
	if len(names) == 0 {
		return nil
	}

	const format = "earlier releases cannot read the compacted queues %q, so nothing was changed; " +
		"move what you need to a queue without compaction, then use `waggle queue delete`"
	return &RefusedError{Text: fmt.Sprintf(format, names)}
}
