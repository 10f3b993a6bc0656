package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// LogQuery asks for the segments of one partition.
type LogQuery struct {
	// Queue and Partition are names.
	Queue, Partition string
	// Offset is the first offset that is wanted.
	Offset int64
	// Bytes is the size after which no further segment is wanted. It must be positive.
	Bytes int
	// CachedFrom and CachedTo are the range of base offsets whose bodies need not be sent.
	CachedFrom, CachedTo int64
}

// LogPage answers a LogQuery.
type LogPage struct {
	pg.LogState
	// EverCompacted says that the queue's stored segments may lose records.
	EverCompacted bool
	// Segments are in order. The offsets before and between them hold only removed records.
	Segments []pg.Segment
	// HasRecords says that a segment with a body holds or follows the offset, even if it was left out for its size.
	HasRecords bool
}

// ReadLogs answers each query at the same index, from one snapshot. Each gets at most limit segments, and earlier
// queries are served first until all together have the given bytes.
//
// Like LogEnds, it uses the probe pool, whose plans are made once: planning the statement costs more than running it.
func ReadLogs(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, queries []LogQuery, limit, bytes int,
) ([]LogPage, error) {
	args := logArguments(tenant, queries, limit, bytes)
	rows, err := pg.ReadIndexed(ctx, db, scanLogRow, sql("read_logs"), args...)
	return pagesOf(rows, len(queries)), err
}

// FetchLogs is ReadLogs on the general pool. It does not wait for a server that is down.
func FetchLogs(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, queries []LogQuery, limit, bytes int,
) ([]LogPage, error) {
	args := logArguments(tenant, queries, limit, bytes)
	rows, err := pg.Collect(ctx, db.General(), scanLogRow, sql("read_logs"), args...)
	return pagesOf(rows, len(queries)), err
}

func logArguments(tenant uuid.UUID, queries []LogQuery, limit, bytes int) []any {
	n := len(queries)
	queues, partitions := make([]string, n), make([]string, n)
	offsets, sizes := make([]int64, n), make([]int64, n)
	cachedFrom, cachedTo := make([]int64, n), make([]int64, n)
	for i, query := range queries {
		queues[i], partitions[i] = query.Queue, query.Partition
		offsets[i], sizes[i] = query.Offset, int64(query.Bytes)
		cachedFrom[i], cachedTo[i] = query.CachedFrom, query.CachedTo
	}

	return []any{[16]byte(tenant), queues, partitions, offsets, sizes, cachedFrom, cachedTo, limit, bytes}
}

// logRow is a row of read_logs.sql: the state of a query's log, and one of its segments if that fits.
type logRow struct {
	query   int
	page    LogPage
	fits    bool
	segment pg.Segment
}

func scanLogRow(row pgx.CollectableRow) (r logRow, err error) {
	p, s := &r.page, &r.segment
	err = row.Scan(&r.query, &p.Queue, &p.EverCompacted, &p.Partition, &p.Start, &p.High, &p.HasRecords, &r.fits,
		&s.Base, &s.CreatedAt, &s.Count, &s.Format, &s.IDs, &s.Body)
	return r, err
}

func pagesOf(rows []logRow, queries int) []LogPage {
	pages := make([]LogPage, queries)
	for _, row := range rows {
		row.page.Segments = pages[row.query].Segments
		if row.fits {
			row.page.Segments = append(row.page.Segments, row.segment)
		}
		pages[row.query] = row.page
	}
	return pages
}

// FetchRewind returns the first offset from start up to end whose segment has a body and was appended at or after
// since. It returns end if there is none.
func FetchRewind(ctx context.Context, db *pg.DB, partition, start, end int64, since time.Time) (int64, error) {
	found, err := pg.Collect(ctx, db.General(), pgx.RowTo[int64], sql("fetch_rewind"), partition, start, end, since)
	if err != nil || len(found) == 0 {
		return end, err
	}
	return found[0], nil
}
