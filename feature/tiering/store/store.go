// Package store holds the queries of tiering. Its lock order is queue, state, object, segment, progress, fence.
package store

import (
	"context"
	"embed"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

// writeTimeout bounds a transaction, which may hold one very large body.
const writeTimeout = 2 * time.Minute

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Writer runs durable transactions. It is a *pg.Fenced for the leader, and a *pg.DB for a command.
type Writer interface {
	Write(ctx context.Context, run func(pg.Tx) error) error
}

func write(ctx context.Context, w Writer, run func(context.Context, pg.Tx) error) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()

	return w.Write(ctx, func(tx pg.Tx) error {
		if _, err := tx.Exec(ctx, sql("settings")); err != nil {
			return err
		}
		return run(ctx, tx)
	})
}

// exec is write for one statement.
func exec(ctx context.Context, w Writer, statement string, args ...any) error {
	return write(ctx, w, func(ctx context.Context, tx pg.Tx) error {
		_, err := tx.Exec(ctx, statement, args...)
		return err
	})
}

// fencedValue runs a statement whose changes may be lost, and returns its one value.
func fencedValue[T any](ctx context.Context, fenced *pg.Fenced, statement string, args ...any) (value T, err error) {
	err = fenced.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		return tx.QueryRow(ctx, statement, args...).Scan(&value)
	})
	return value, err
}

// only returns the row of a query that has exactly one.
func only[T any](rows []T, err error) (row T, _ error) {
	if err != nil {
		return row, err
	}
	if len(rows) == 0 {
		return row, pgx.ErrNoRows
	}
	return rows[0], nil
}
