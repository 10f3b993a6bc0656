package pg

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// LogName names a partition, which need not exist.
type LogName struct {
	Tenant    uuid.UUID
	Queue     string
	Partition string
}

// LogState is what a LogName stood for in one snapshot.
type LogState struct {
	// Queue and Partition are row IDs, or 0 where there is no row.
	Queue, Partition int64
	// Start is the lowest retained offset, and High the offset of the next record.
	Start, High int64
}

// LogEnds returns the state of each log, at the same index.
func (d *DB) LogEnds(ctx context.Context, names []LogName) ([]LogState, error) {
	tenants := make([][16]byte, len(names))
	queues := make([]string, len(names))
	partitions := make([]string, len(names))
	for i, name := range names {
		tenants[i], queues[i], partitions[i] = name.Tenant, name.Queue, name.Partition
	}

	type found struct {
		index int
		LogState
	}
	scan := func(row pgx.CollectableRow) (f found, err error) {
		err = row.Scan(&f.index, &f.Queue, &f.Partition, &f.Start, &f.High)
		return f, err
	}
	rows, err := collect(ctx, patient{d, d.probes}, "log_ends", scan, tenants, queues, partitions)
	if err != nil {
		return nil, err
	}

	states := make([]LogState, len(names))
	for _, row := range rows {
		states[row.index] = row.LogState
	}
	return states, nil
}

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
	LogState
	// EverCompacted says that the queue's stored segments may lose records.
	EverCompacted bool
	// Segments are in order. The offsets before and between them hold only removed records.
	Segments []Segment
	// HasRecords says that a segment with a body holds or follows the offset, even if it was left out for its size.
	HasRecords bool
}

// ReadLogs answers each query at the same index, from one snapshot. Each gets at most limit segments, and earlier
// queries are served first until all together have the given bytes.
//
// Like LogEnds, it uses the probe pool, whose plans are made once: planning the statement costs more than running it.
func (d *DB) ReadLogs(ctx context.Context, tenant uuid.UUID, queries []LogQuery, limit, bytes int) ([]LogPage, error) {
	return readAgain(ctx, d.probes, func() ([]LogPage, error) {
		return readLogs(ctx, patient{d, d.probes}, tenant, queries, limit, bytes)
	})
}

// FetchLogs is ReadLogs on the general pool. It does not wait for a server that is down.
func (d *DB) FetchLogs(ctx context.Context, tenant uuid.UUID, queries []LogQuery, limit, bytes int) ([]LogPage, error) {
	return readLogs(ctx, d.pool, tenant, queries, limit, bytes)
}

func readLogs(
	ctx context.Context, db querier, tenant uuid.UUID, queries []LogQuery, limit, bytes int,
) ([]LogPage, error) {
	n := len(queries)
	queues, partitions := make([]string, n), make([]string, n)
	offsets, sizes := make([]int64, n), make([]int64, n)
	cachedFrom, cachedTo := make([]int64, n), make([]int64, n)
	for i, query := range queries {
		queues[i], partitions[i] = query.Queue, query.Partition
		offsets[i], sizes[i] = query.Offset, int64(query.Bytes)
		cachedFrom[i], cachedTo[i] = query.CachedFrom, query.CachedTo
	}

	var index int
	var row LogPage
	var s Segment
	var fits bool
	columns := []any{
		&index, &row.Queue, &row.EverCompacted, &row.Partition, &row.Start, &row.High, &row.HasRecords, &fits,
		&s.Base, &s.CreatedAt, &s.Count, &s.Format, &s.IDs, &s.Body,
	}

	pages := make([]LogPage, n)
	args := []any{[16]byte(tenant), queues, partitions, offsets, sizes, cachedFrom, cachedTo, limit, bytes}
	err := forEach(ctx, db, "read_logs", args, columns, func() error {
		row.Segments = pages[index].Segments
		if fits {
			row.Segments = append(row.Segments, s)
		}
		pages[index] = row
		s = Segment{}
		return nil
	})
	return pages, err
}

// TimedOffset answers the question at Index of OffsetsAt.
type TimedOffset struct {
	Index     int
	Offset    int64
	CreatedAt time.Time
}

// OffsetsAt finds the first retained offset of each partition that was appended at or after the time at the same
// index. Partitions without one are left out.
func (d *DB) OffsetsAt(ctx context.Context, partitions []int64, times []time.Time) ([]TimedOffset, error) {
	return collect(ctx, patient{d, d.pool}, "offsets_at", pgx.RowToStructByPos[TimedOffset], partitions, times)
}
