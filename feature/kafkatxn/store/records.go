package store

import (
	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Partition names a partition as Kafka does.
type Partition struct {
	// Topic is the name of a queue.
	Topic string
	// Number counts from 0.
	Number int32
}

func partitionColumns(partitions []Partition) (topics []string, numbers []int32) {
	for _, p := range partitions {
		topics = append(topics, p.Topic)
		numbers = append(numbers, p.Number)
	}
	return topics, numbers
}

// Place is a partition in a transaction.
type Place struct {
	// Transaction is the ID of a Transaction.
	Transaction uuid.UUID
	Partition
}

// Staged is what a transaction holds for a partition.
type Staged struct {
	Place
	// PartitionID is the row that the producer last wrote to, or 0.
	PartitionID int64
	// Stage is the negative partition ID of the staged segments, or 0 without any.
	Stage int64
	// Records, Segments and Bytes measure them.
	Records, Segments, Bytes int64
	// Batches is an encoded sequence.History.
	Batches []byte
}

// AddPartitions adds partitions to a locked transaction, and counts all that it then has.
func AddPartitions(batch *pgx.Batch, tenant, id uuid.UUID, partitions []Partition) *int64 {
	topics, numbers := partitionColumns(partitions)
	batch.Queue(sql("add_partitions"), id, tenant, topics, numbers)
	return queueNumber(batch, sql("count_partitions"), id)
}

// ReadAdded reads the partitions of a locked transaction.
func ReadAdded(batch *pgx.Batch, id uuid.UUID) *[]Staged {
	return queueRows(batch, pgx.RowToStructByPos[Staged], sql("read_added"), id)
}

// Target is where records are to be staged.
type Target struct {
	Place
	// QueueID and PartitionID are the rows that the records were encoded for.
	QueueID, PartitionID int64
}

// Log is the state of a Target.
type Log struct {
	// QueueVersion is 0 if the queue is gone.
	QueueVersion int64
	// End is the offset of the next record.
	End int64
}

// LockTargets locks the targets that have been added to their transactions. It also reads the log of each, by index.
func LockTargets(batch *pgx.Batch, targets []Target) (*[]Staged, *[]Log) {
	var ids []uuid.UUID
	var named []Partition
	var queues, partitions []int64
	for _, target := range targets {
		ids = append(ids, target.Transaction)
		named = append(named, target.Partition)
		queues = append(queues, target.QueueID)
		partitions = append(partitions, target.PartitionID)
	}

	topics, numbers := partitionColumns(named)
	staged := queueRows(batch, pgx.RowToStructByPos[Staged], sql("lock_partitions"), ids, topics, numbers)
	logs := queueRows(batch, pgx.RowToStructByPos[Log], sql("read_logs"), queues, partitions)
	return staged, logs
}

// SavePartition writes what LockTargets has read.
func SavePartition(batch *pgx.Batch, s *Staged) {
	batch.Queue(sql("save_partition"), s.Transaction, s.Topic, s.Number,
		s.PartitionID, s.Stage, s.Records, s.Segments, s.Bytes, s.Batches)
}

// DiscardStage has the leader delete staged segments.
func DiscardStage(batch *pgx.Batch, stage int64) { batch.Queue(sql("discard_stage"), stage) }

// Segments collects rows for one insert.
type Segments struct {
	stages, bases, positions []int64
	counts, sizes            []int32
	formats                  []int16
	ids, bodies              [][]byte
	timestamps               []int64
}

// Add puts a segment after those that are staged, and counts it there.
func (s *Segments) Add(to *Staged, segment *pg.Append) {
	s.stages = append(s.stages, to.Stage)
	s.bases = append(s.bases, to.Records)
	s.positions = append(s.positions, to.Segments)
	s.counts = append(s.counts, int32(segment.Count))
	s.sizes = append(s.sizes, int32(segment.Size))
	s.formats = append(s.formats, segment.Format)
	s.ids = append(s.ids, append([]byte{}, segment.IDs...)) // nil would be stored as null
	s.bodies = append(s.bodies, segment.Body)
	s.timestamps = append(s.timestamps, segment.MaxTimestamp)

	to.Records += int64(segment.Count)
	to.Segments++
	to.Bytes += int64(segment.Size)
}

// Insert stores the segments.
func (s *Segments) Insert(batch *pgx.Batch) {
	batch.Queue(sql("insert_segments"), s.stages, s.bases, s.positions, s.counts, s.sizes, s.formats, s.ids, s.bodies,
		s.timestamps)
}

// Publish appends staged records to their partitions.
func Publish(batch *pgx.Batch, staged []Staged) {
	var stages, partitions []int64
	for i := range staged {
		stages = append(stages, staged[i].Stage)
		partitions = append(partitions, staged[i].PartitionID)
	}
	batch.Queue(sql("lock_logs"), partitions)
	batch.Queue(sql("publish"), stages, partitions)
}
