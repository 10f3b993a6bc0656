package pg

import (
	"cmp"
	"context"
	"encoding/binary"
	"iter"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// ProducerBatch is a batch of an idempotent producer. It is listed in the segment that holds its first record.
//
// The column segment.producers has 24 bytes for each batch: these fields in big-endian order, and two zero bytes.
type ProducerBatch struct {
	// Producer is the producer's ID.
	Producer int64
	// Sequence is the number that the producer gave the first record.
	Sequence int32
	// Count is the number of records, which may continue in later segments.
	Count int32
	// Position is the index of the first record in its segment.
	Position int32
	// Epoch rises when the producer starts its sequence again.
	Epoch int16
}

const producerBatchSize = 24

// ProducerBatches is the stored form of a list of batches.
type ProducerBatches []byte

// With adds a batch, as append does.
func (list ProducerBatches) With(batch ProducerBatch) ProducerBatches {
	list = binary.BigEndian.AppendUint64(list, uint64(batch.Producer))
	list = binary.BigEndian.AppendUint32(list, uint32(batch.Sequence))
	list = binary.BigEndian.AppendUint32(list, uint32(batch.Count))
	list = binary.BigEndian.AppendUint32(list, uint32(batch.Position))
	list = binary.BigEndian.AppendUint16(list, uint16(batch.Epoch))
	return append(list, 0, 0)
}

// All yields the batches in order.
func (list ProducerBatches) All() iter.Seq[ProducerBatch] {
	return func(yield func(ProducerBatch) bool) {
		for rest := list; len(rest) >= producerBatchSize; rest = rest[producerBatchSize:] {
			batch := ProducerBatch{
				Producer: int64(binary.BigEndian.Uint64(rest)),
				Sequence: int32(binary.BigEndian.Uint32(rest[8:])),
				Count:    int32(binary.BigEndian.Uint32(rest[12:])),
				Position: int32(binary.BigEndian.Uint32(rest[16:])),
				Epoch:    int16(binary.BigEndian.Uint16(rest[20:])),
			}
			if !yield(batch) {
				return
			}
		}
	}
}

// ProducerSegment is what a segment says about idempotent producers.
type ProducerSegment struct {
	// Base is the offset of the first record.
	Base int64
	// Count is the number of records. It is not set in the result of a flush.
	Count int
	// CreatedAt is the time of the append.
	CreatedAt time.Time
	// Batches begin in this segment.
	Batches ProducerBatches
	// Merged marks a run of segments whose batches compaction has dropped.
	Merged bool
}

// ProducersFrom returns up to limit segments of a partition, starting at an offset.
func (d *DB) ProducersFrom(ctx context.Context, partition, offset int64, limit int) ([]ProducerSegment, error) {
	scan := func(row pgx.CollectableRow) (s ProducerSegment, err error) {
		err = row.Scan(&s.Base, &s.Count, &s.CreatedAt, (*[]byte)(&s.Batches), &s.Merged)
		return s, err
	}
	return collect(ctx, patient{d, d.probes}, "producers_from", scan, partition, offset, limit)
}

// ProducerCheck is the result of comparing an append's producers with the log, under the partition's lock.
type ProducerCheck struct {
	// Conflict means that one of the producers has appended since Append.ProducersKnown. Nothing was written.
	Conflict bool
	// Missed are the segments with batches from Append.ProducersKnown on, in order.
	Missed []ProducerSegment
}

func (f *Flush) hasProducers() bool {
	return slices.ContainsFunc(f.Appends, func(a Append) bool { return len(a.Producers) > 0 })
}

func (f *Flush) sendProducerCheck(send func(preparedName, ...[]byte), parts []appendPart) {
	var checked []appendPart
	var keys [][]byte
	for _, p := range parts {
		before := len(keys)
		for _, a := range f.Appends[p.first : p.last+1] {
			for batch := range a.Producers.All() {
				keys = append(keys, binary.BigEndian.AppendUint64(int8Param(p.Partition), uint64(batch.Producer)))
			}
		}
		if len(keys) > before {
			checked = append(checked, p)
		}
	}

	send("flush_producers",
		int8s(checked, func(p *appendPart) int64 { return p.Partition }),
		int8s(checked, func(p *appendPart) int64 { return p.ProducersKnown }),
		byteas(keys, func(key *[]byte) []byte { return *key }))
}

func readProducerCheck(pipeline *pgconn.Pipeline, appendings []Appending) error {
	checks := map[int64]ProducerCheck{}
	err := read(pipeline, func(r *row) {
		partition := r.int64()
		check := checks[partition]
		check.Missed = append(check.Missed, ProducerSegment{Base: r.int64(), CreatedAt: r.time(), Batches: r.bytes()})
		check.Conflict = r.bool() || check.Conflict
		checks[partition] = check
	})

	for i := range appendings {
		check := checks[appendings[i].Partition]
		slices.SortFunc(check.Missed, func(a, b ProducerSegment) int { return cmp.Compare(a.Base, b.Base) })
		appendings[i].Producers = &check
	}
	return err
}
