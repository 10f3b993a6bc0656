package store

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Resolved is what a queue's and a partition's name stand for; 0 where there is none.
type Resolved struct {
	Queue     int64
	Partition int64
	// EverCompacted says that the queue's stored segments may lose records.
	EverCompacted bool
}

// FetchResolve looks the names up, at the same index.
func FetchResolve(ctx context.Context, db *pg.DB, tenant uuid.UUID, queues, partitions []string) ([]Resolved, error) {
	out := make([]Resolved, len(queues))
	var i int
	var queue int64
	var partition *int64
	var compacted bool
	args := []any{[16]byte(tenant), queues, partitions}
	err := pg.ForEach(ctx, db.General(), sql("fetch_resolve"),
		args, []any{&i, &queue, &partition, &compacted}, func() error {
			out[i].Queue, out[i].EverCompacted = queue, compacted
			if partition != nil {
				out[i].Partition = *partition
			}
			return nil
		})
	if err != nil {
		return nil, fmt.Errorf("resolve names: %w", err)
	}
	return out, nil
}

// ChangedPartition is a partition that was written to. Last is its newest offset.
type ChangedPartition struct {
	ID        int64
	Name      string
	Last      int64
	Start     int64
	WrittenAt time.Time
}

// scanBelow is how many segments, of whatever queue, may have been written since for them to be read one by one.
const scanBelow = 20_000

// ChangedPartitions returns the partitions of the queue that were written to at or after since, or all with a zero
// since, by name, at most limit of them. After, unless it is nil, is the name before the first.
func ChangedPartitions(
	ctx context.Context, db *pg.DB, queue int64, since time.Time, after *string, limit int,
) ([]ChangedPartition, error) {
	name := "changed_by_name"
	var from *time.Time
	if !since.IsZero() {
		from = &since
		var written int
		if err := db.General().QueryRow(ctx, sql("changed_count"), since, scanBelow).Scan(&written); err != nil {
			return nil, fmt.Errorf("count changes: %w", err)
		}
		if written < scanBelow {
			name = "changed_by_time"
		}
	}
	return pg.Collect(ctx, db.General(), func(row pgx.CollectableRow) (p ChangedPartition, err error) {
		err = row.Scan(&p.ID, &p.Name, &p.Last, &p.Start, &p.WrittenAt)
		return p, err
	}, sql(name), queue, from, after, limit)
}

// TimedOffset answers the question at Index of OffsetsAt.
type TimedOffset struct {
	Index     int
	Offset    int64
	CreatedAt time.Time
}

// OffsetsAt finds the first retained offset of each partition that was appended at or after the time at the same
// index. Partitions without one are left out.
func OffsetsAt(ctx context.Context, db *pg.DB, partitions []int64, times []time.Time) ([]TimedOffset, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[TimedOffset], sql("offsets_at"), partitions, times)
}
