// Package store holds the queries of compaction. Functions that take a transaction expect a fenced one that has called
// Lock.
package store

import (
	"context"
	"embed"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Hash identifies a message key within one index.
type Hash = [16]byte

// Index identifies the key index of a queue, and says how it hashes keys.
type Index struct {
	// ID is 0 if the queue has no index yet.
	ID int64
	// Salt is random.
	Salt []byte
	// KeyID names the encryption key that hashes are keyed with. It is empty for none.
	KeyID string
}

// Target is what a latest-value read addresses.
type Target struct {
	// Queue is the queue's ID.
	Queue int64
	// Compacted is the queue's option compaction.
	Compacted bool
	// Partition is the ID of the named partition, or 0 if it does not exist or none was named.
	Partition int64
	Index
}

// FindTarget looks up a tenant's queue, and one of its partitions if that is not nil. It returns nil without the queue.
func FindTarget(ctx context.Context, db *pg.DB, tenant uuid.UUID, queue string, partition *string) (*Target, error) {
	scan := pgx.RowToAddrOfStructByPos[Target]
	found, err := pg.Read(ctx, db, scan, sql("find_target"), [16]byte(tenant), queue, partition)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return found[0], nil
}

// Candidate is a segment that may hold the latest message of a key.
type Candidate struct {
	// Overflow says that the unindexed tail exceeds the limits. The other fields are then zero.
	Overflow bool
	// Partition and PartitionName identify the partition.
	Partition     int64
	PartitionName string
	// Base and CreatedAt are those of the segment.
	Base      int64
	CreatedAt time.Time
	// Position is where the index has the key, or -1 for a segment of the unindexed tail.
	Position int
	// Count, Format and Body are as stored. Body is nil if the indexed record is a tombstone or is no longer retained.
	Count  int
	Format int16
	Body   []byte
	// Start is the lowest retained offset of the partition, which may be inside the segment.
	Start int64
}

// TailLimits bound the part of a latest-value read that the index does not serve.
type TailLimits struct {
	// FewPartitions is the number of partitions up to which each one's head is checked.
	FewPartitions int
	// Recent is how many new segments of all queues are looked at to find the partitions of a larger queue.
	Recent int
	// Segments and Bytes bound the unindexed tail.
	Segments, Bytes int
}

// Candidates returns the indexed place of a key and the unindexed tail from one snapshot, newest first.
func Candidates(ctx context.Context, db *pg.DB, target *Target, hash Hash, limits TailLimits) ([]Candidate, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Candidate], sql("candidates"),
		target.Queue, target.ID, target.Partition, hash,
		limits.FewPartitions, limits.Recent, limits.Segments, limits.Bytes)
}
