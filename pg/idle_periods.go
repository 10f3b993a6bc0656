package pg

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/migration"
	"waggle/internal/storage/sqlfs"
)

// collectMetrics is collect for a statement that also reads idle periods if the schema has them; see
// feature/idle.
func collectMetrics[T any](
	ctx context.Context, d *DB, name statementName, scan func(pgx.CollectableRow) (T, error), args ...any,
) ([]T, error) {
	rows, err := queryAll(ctx, d.pool, scan, withIdle(name, d.HasStep(migration.IdleQueues)), args)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return rows, nil
}

func withIdle(name statementName, hasPeriods bool) string {
	return sqlfs.WithPart(statement(name), "idle", hasPeriods)
}
