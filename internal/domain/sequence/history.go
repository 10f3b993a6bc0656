// Package sequence checks the sequence numbers of a Kafka producer in one partition, and recognizes repeated batches.
package sequence

import (
	"encoding/binary"
	"math"
)

// kept is how many batches of a producer are recognized when they come again. Clients have at most five in flight.
const kept = 5

// Batch identifies some consecutive records of a producer.
type Batch struct {
	// Producer is negative for a batch that is not idempotent.
	Producer int64
	// Epoch rises when the producer starts its sequence again.
	Epoch int16
	// Sequence is the number of the first record. It continues at 0 after the highest int32.
	Sequence int32
	// Count is the number of records.
	Count int32
}

// Outcome is the kind of a verdict.
type Outcome int

const (
	// New batches are to be appended.
	New Outcome = iota
	// Stored batches are in the log already.
	Stored
	// Repeated batches equal a New one earlier in the same list.
	Repeated
	// OutOfOrder batches do not continue their producer's sequence.
	OutOfOrder
	// OldEpoch batches come from before the producer started again.
	OldEpoch
)

// Verdict is the decision about one batch.
type Verdict struct {
	// Outcome says what to do.
	Outcome Outcome
	// At is the offset of a Stored batch, or the index of the original of a Repeated one.
	At int64
}

// History is the last batches of one producer, all of one epoch. The zero value is an unknown producer.
type History struct {
	epoch   int16
	n       int
	batches [kept]entry
}

// entry is a batch and the verdict for a copy of it.
type entry struct {
	sequence, count int32
	again           Verdict
}

// Judge decides about the next batch.
func (h *History) Judge(batch Batch) Verdict {
	switch {
	case h.n == 0:
		// The producer's earlier batches may have expired, and librdkafka treats a refusal as fatal.
		return Verdict{Outcome: New}
	case batch.Epoch < h.epoch:
		return Verdict{Outcome: OldEpoch}
	case batch.Epoch > h.epoch:
		return expect(batch, 0)
	}

	for _, e := range h.batches[:h.n] {
		if e.sequence == batch.Sequence && e.count == batch.Count {
			return e.again
		}
	}
	last := h.batches[h.n-1]
	return expect(batch, (last.sequence+last.count)&math.MaxInt32)
}

func expect(batch Batch, sequence int32) Verdict {
	if batch.Sequence != sequence {
		return Verdict{Outcome: OutOfOrder}
	}
	return Verdict{Outcome: New}
}

// Add notes a New batch, and the verdict for a copy of it.
func (h *History) Add(batch Batch, again Verdict) {
	if batch.Epoch != h.epoch {
		h.epoch = batch.Epoch
		h.n = 0
	}
	if h.n == kept {
		copy(h.batches[:], h.batches[1:])
		h.n--
	}

	h.batches[h.n] = entry{sequence: batch.Sequence, count: batch.Count, again: again}
	h.n++
}

// Last returns the sequence number of the last record, or -1 if there is none.
func (h *History) Last() int32 {
	if h.n == 0 {
		return -1
	}
	last := h.batches[h.n-1]
	return (last.sequence + last.count - 1) & math.MaxInt32
}

const encodedEntry = 16

// Encode returns the sequence number, count and offset of each batch, in big-endian order. All must be Stored.
func (h *History) Encode() []byte {
	encoded := make([]byte, 0, h.n*encodedEntry)
	for _, e := range h.batches[:h.n] {
		encoded = binary.BigEndian.AppendUint32(encoded, uint32(e.sequence))
		encoded = binary.BigEndian.AppendUint32(encoded, uint32(e.count))
		encoded = binary.BigEndian.AppendUint64(encoded, uint64(e.again.At))
	}
	return encoded
}

// Decode reverses Encode, for batches of the given epoch.
func Decode(encoded []byte, epoch int16) History {
	var h History
	for rest := encoded; len(rest) >= encodedEntry; rest = rest[encodedEntry:] {
		batch := Batch{Epoch: epoch}
		batch.Sequence = int32(binary.BigEndian.Uint32(rest))
		batch.Count = int32(binary.BigEndian.Uint32(rest[4:]))
		h.Add(batch, Verdict{Outcome: Stored, At: int64(binary.BigEndian.Uint64(rest[8:]))})
	}
	return h
}
