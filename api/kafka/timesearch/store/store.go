// Package store holds the queries of searches by timestamp.
package store

import (
	"context"
	"embed"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// PageSize is the most spans that one query returns.
const PageSize = 1024

// Span is a range of a partition: a segment, or a block of segments.
type Span struct {
	// First is the first offset, and Next the one after the last.
	First, Next int64
	// Max is at least the highest timestamp of the records, in Unix milliseconds.
	Max int64
	// Bytes is the size of a segment's records.
	Bytes int
	// Unknown says that Max is meaningless, because the segment was stored without it.
	Unknown bool
}

// Blocks returns a page of the stored blocks that end after an offset, in order. They may overlap.
func Blocks(ctx context.Context, db *pg.DB, partition, after int64) ([]Span, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Span], sql("blocks"), partition, after, PageSize)
}

// Segments returns a page of the segments from offset first and below next, in order.
func Segments(ctx context.Context, db *pg.DB, partition, first, next int64) ([]Span, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Span], sql("segments"), partition, first, next, PageSize)
}

// AddBlock stores a block. Every retained offset before it must be in a stored block.
func AddBlock(ctx context.Context, db *pg.DB, partition int64, block Span) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		_, err := tx.Exec(ctx, sql("add_block"), partition, block.First, block.Next, block.Max)
		return err
	})
}
