package kafkatxn

import (
	"encoding/binary"
	"math"

	"github.com/google/uuid"
)

// bucketSize is about how many transactional IDs a tenant may have in one bucket.
const bucketSize = 1000

// bucket is a range of hashed transactional IDs, with an equal share of a tenant's limit.
//
// Flink creates an ID for each checkpoint of each subtask, so a tenant can have millions, which Init cannot count. It
// counts only the bucket of a new ID. Hashes spread evenly, so the first buckets fill at about 85% of the limit.
type bucket struct {
	first, last uuid.UUID
	capacity    int64
}

func bucketOf(id uuid.UUID, limit int64) bucket {
	buckets := max(limit/bucketSize, 1)
	b := bucket{last: uuid.Max, capacity: limit / buckets}
	if buckets == 1 {
		return b
	}

	width := math.MaxUint64/uint64(buckets) + 1
	start := binary.BigEndian.Uint64(id[:]) / width * width
	binary.BigEndian.PutUint64(b.first[:], start)
	binary.BigEndian.PutUint64(b.last[:], start+min(width-1, math.MaxUint64-start))
	return b
}
