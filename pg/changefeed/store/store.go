// Package store holds the SQL that reads and deletes change notices.
package store

import (
	"context"
	"embed"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

// Prefix begins the name of every notice. Names sort by transaction ID.
const Prefix = "change:"

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Reading is the result of Read.
type Reading struct {
	// Snapshot is that of the statement.
	Snapshot string
	// Now is the database's time.
	Now time.Time
	// Noticed and Appended are queue IDs.
	Noticed, Appended []int64
	// Segments counts those that were read for Appended.
	Segments int
}

// Read returns the notices that a snapshot could not see, or none for nil. It also reads up to limit recent segments.
func Read(ctx context.Context, db *pg.DB, snapshot *string, since time.Time, limit int) (Reading, error) {
	scan := pgx.RowToStructByPos[Reading]
	rows, err := pg.ReadIndexed(ctx, db, scan, sql("read_notices"), snapshot, since, limit)
	if err != nil {
		return Reading{}, fmt.Errorf("read change notices: %w", err)
	}
	return rows[0], nil
}

// Deletion is the result of Delete.
type Deletion struct {
	// Rows counts the deleted notices.
	Rows int64
	// Last is the name after which to continue.
	Last string
	// Horizon is a name below which no further notice can appear.
	Horizon string
}

// Delete deletes up to limit notices between two names.
func Delete(ctx context.Context, fenced *pg.Fenced, after, before string, limit int) (d Deletion, err error) {
	err = fenced.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		return tx.QueryRow(ctx, sql("delete_notices"), after, before, limit).Scan(&d.Rows, &d.Last, &d.Horizon)
	})
	return d, err
}
