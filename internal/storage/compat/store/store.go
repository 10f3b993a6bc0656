// Package store holds the statements that find the uses of features.
package store

import (
	"context"
	"embed"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Querier is a connection, a pool or a transaction.
type Querier interface {
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
}

// Use is a row of a probe.
type Use struct {
	// Tenant is zero for something of the whole cluster.
	Tenant uuid.UUID
	// Queue and Name are empty where they do not apply.
	Queue, Name string
	// Details depend on the probe.
	Details []string
	// Total counts the uses that the probe has found, including those beyond its limit.
	Total int
}

// Probe runs a statement that takes a limit as $1, and locks nothing.
func Probe(ctx context.Context, db Querier, statement string, limit int, arguments ...any) ([]Use, error) {
	rows, err := db.Query(ctx, sql(statement), append([]any{limit}, arguments...)...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowToStructByPos[Use])
}
