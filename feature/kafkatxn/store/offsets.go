package store

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Cursors are offsets of one group, each in a different partition. The slices have the same indexes.
type Cursors struct {
	// Group is the group's name.
	Group string
	// Queues are row IDs, and Offsets the next records to consume.
	Queues, Offsets []int64
	// Numbers are those of the partitions.
	Numbers []int32
	// Epochs are leader epochs, or 0 for none.
	Epochs []int32
	// Metadata is the client's. No entry is nil.
	Metadata [][]byte
}

// Add appends an offset.
func (c *Cursors) Add(queue int64, number int32, offset int64, epoch int32, metadata string) {
	c.Queues = append(c.Queues, queue)
	c.Numbers = append(c.Numbers, number)
	c.Offsets = append(c.Offsets, offset)
	c.Epochs = append(c.Epochs, max(epoch, 0))
	c.Metadata = append(c.Metadata, []byte(metadata))
}

// AddOffsets stores pending offsets. It reads the partition ID of each, which is 0 where the group has no cursor and
// nothing was stored, and the size of all that the transaction then has.
func AddOffsets(batch *pgx.Batch, id uuid.UUID, c Cursors) (partitions *[]int64, bytes *int64) {
	partitions = queueRows(batch, pgx.RowTo[int64], sql("add_offsets"),
		id, c.Group, c.Queues, c.Numbers, c.Offsets, c.Metadata, c.Epochs)
	return partitions, queueNumber(batch, sql("measure_offsets"), id)
}

// LockOffsets locks and reads the pending offsets of a transaction, by group.
func LockOffsets(batch *pgx.Batch, id uuid.UUID) *[]Cursors {
	var groups []Cursors
	var group string
	var queue, offset int64
	var number, epoch int32
	var metadata []byte
	add := func() error {
		if len(groups) == 0 || groups[len(groups)-1].Group != group {
			groups = append(groups, Cursors{Group: group})
		}
		groups[len(groups)-1].Add(queue, number, offset, epoch, string(metadata))
		return nil
	}

	batch.Queue(sql("lock_offsets"), id).Query(func(rows pgx.Rows) error {
		_, err := pgx.ForEachRow(rows, []any{&group, &queue, &number, &offset, &epoch, &metadata}, add)
		return err
	})
	return &groups
}

// PendingOffsets returns the partitions in which a transaction holds an offset of the group.
func PendingOffsets(ctx context.Context, db *pg.DB, tenant uuid.UUID, group string) ([]Partition, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Partition], sql("pending_offsets"), tenant, group)
}

// Stage identifies the records of one transaction in a partition.
type Stage struct {
	Partition
	// ID is never used again.
	ID int64
}

// ClosingStages returns the stages in the partitions whose transactions have pending offsets.
func ClosingStages(ctx context.Context, db *pg.DB, tenant uuid.UUID, partitions []Partition) ([]Stage, error) {
	topics, numbers := partitionColumns(partitions)
	return pg.Read(ctx, db, pgx.RowToStructByPos[Stage], sql("closing_stages"), tenant, topics, numbers)
}
