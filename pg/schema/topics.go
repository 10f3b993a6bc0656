package schema

import (
	"context"
	"fmt"

	"waggle/internal/storage/migration"

	"github.com/jackc/pgx/v5"
)

const (
	// maxReportedTopics is how many queues Down names.
	maxReportedTopics = 20
)

// findTopics names queues that builds which know only the target version treat differently. They lose no message there,
// so Down reports them and does not refuse: a marker cannot be removed, and a refusal would force their deletion.
func findTopics(ctx context.Context, q rowsQuerier, target int) ([]string, error) {
	if target >= migration.OpenMessages {
		return nil, nil
	}

	names, err := collect(ctx, q, pgx.RowTo[string], sqlText("kafka_topics"), maxReportedTopics)
	if err != nil {
		return nil, fmt.Errorf("find Kafka topics: %w", err)
	}
	return names, nil
}
