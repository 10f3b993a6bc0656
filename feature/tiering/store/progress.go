package store

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// The partitions or objects of one statement, and the new segments of one.
const pageSize, discoverySize = 1000, 5000

// Queue is a queue that is tiered, or may still hold references.
type Queue struct {
	// ID, Tenant and Name identify it.
	ID     int64
	Tenant uuid.UUID
	Name   string
	// Options are as stored.
	Options []byte
	// Format is the record format that it writes.
	Format int16
	// Waiting is the age of the oldest segment that tiering has not passed, or 0.
	Waiting time.Duration
}

// Queues returns them in ID order.
func Queues(ctx context.Context, db *pg.DB) ([]Queue, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Queue], sql("queues"))
}

// Walk refreshes the progress of a page of a queue's partitions. next is nil after the last page.
func Walk(ctx context.Context, fenced *pg.Fenced, queue int64, from string) (next *string, err error) {
	return fencedValue[*string](ctx, fenced, sql("walk"), queue, from, pageSize)
}

// Discover notes the partitions of a page of new segments. next is nil after the last page.
func Discover(ctx context.Context, fenced *pg.Fenced, queues []int64, from time.Time) (next *time.Time, err error) {
	return fencedValue[*time.Time](ctx, fenced, sql("discover"), from, discoverySize, queues)
}

// Prune removes the progress of deleted partitions from one page. next is 0 after the last page.
func Prune(ctx context.Context, fenced *pg.Fenced, after int64) (next int64, err error) {
	return fencedValue[int64](ctx, fenced, sql("prune"), after, pageSize)
}

// Progress says how far tiering has come in a partition.
type Progress struct {
	// Partition is the partition's ID.
	Partition int64
	// Next is the first offset that has not been passed.
	Next int64
	// SkippedTo is the offset after the last body that was left to retention, or 0.
	SkippedTo int64
}

// DuePartitions returns the partitions whose next segment has reached an age, oldest first.
func DuePartitions(ctx context.Context, db *pg.DB, queue int64, age time.Duration, limit int) ([]Progress, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Progress], sql("due_partitions"), queue, age, limit)
}

// Candidate is a segment that tiering has not passed.
type Candidate struct {
	Key
	// Next is the offset after it.
	Next int64
	// Size is the length of its body, or 0 if that is not in the database.
	Size int64
	// Age is by the database's clock.
	Age time.Duration
	// Consumed says that all groups have passed it.
	Consumed bool
}

// Candidates returns up to limit segments of each partition, in order.
func Candidates(ctx context.Context, db *pg.DB, from []Progress, limit int) (map[int64][]Candidate, error) {
	partitions, offsets, _ := progressColumns(from)
	rows, err := pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Candidate], sql("candidates"), partitions, offsets, limit)
	if err != nil {
		return nil, err
	}

	byPartition := map[int64][]Candidate{}
	for _, row := range rows {
		byPartition[row.Partition] = append(byPartition[row.Partition], row)
	}
	return byPartition, nil
}

// Advance stores progress.
func Advance(ctx context.Context, w Writer, progress []Progress) error {
	for page := range slices.Chunk(progress, pageSize) {
		partitions, offsets, skipped := progressColumns(page)
		if err := exec(ctx, w, sql("advance"), partitions, offsets, skipped); err != nil {
			return err
		}
	}
	return nil
}

func progressColumns(progress []Progress) (partitions, offsets, skipped []int64) {
	for _, p := range progress {
		partitions = append(partitions, p.Partition)
		offsets = append(offsets, p.Next)
		skipped = append(skipped, p.SkippedTo)
	}
	return partitions, offsets, skipped
}
