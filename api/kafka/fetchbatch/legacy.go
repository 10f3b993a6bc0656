package fetchbatch

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kbin"

	"waggle/broker"
)

const (
	// BatchesFrom is the first Fetch version whose clients read record batches. Earlier ones need Messages.
	BatchesFrom = 4
	// timestampsFrom is the first Fetch version whose clients read messages of format 1.
	timestampsFrom = 2
)

// Positions in a message. See "Old Message Format" in Kafka's documentation.
const (
	messageChecksumAt = 12
	messageMagicAt    = 16
)

// Messages is Records for clients from before Kafka 0.11. As in Kafka, they get no headers, and before Fetch version 2
// no timestamps.
func (e *Encoder) Messages(log *broker.TopicLog, limit int, fetchVersion int16) []byte {
	withTimestamp := fetchVersion >= timestampsFrom
	start := len(e.buffer)
	for _, run := range log.Runs {
		for i := run.From; i < run.Segment.Len(); i++ {
			if run.Segment.Removed(i) {
				continue
			}

			r := record{offset: run.Base + int64(i), timestamp: run.CreatedAt.UnixMilli()}
			e.load(&r, run.Segment, i)
			if e.hasRecords && len(e.buffer)-start+messageSize(&r, withTimestamp) > limit {
				return e.since(start)
			}
			e.buffer = appendMessage(e.buffer, &r, withTimestamp)
			e.hasRecords = true
		}
	}
	return e.since(start)
}

// since returns the end of the buffer. The result is never nil.
func (e *Encoder) since(start int) []byte {
	if len(e.buffer) == start {
		return []byte{}
	}
	return e.buffer[start:len(e.buffer):len(e.buffer)]
}

func messageSize(r *record, withTimestamp bool) int {
	const fixedBytes, timestampBytes = 26, 8
	size := fixedBytes + len(r.key) + len(r.value)
	if withTimestamp {
		size += timestampBytes
	}
	return size
}

func appendMessage(out []byte, r *record, withTimestamp bool) []byte {
	start := len(out)
	out = kbin.AppendInt64(out, r.offset)
	out = kbin.AppendInt64(out, 0) // length and checksum
	if withTimestamp {
		out = append(out, 1, 0) // magic and attributes
		out = kbin.AppendInt64(out, r.timestamp)
	} else {
		out = append(out, 0, 0)
	}
	out = kbin.AppendNullableBytes(out, r.key)
	out = kbin.AppendNullableBytes(out, r.value)

	message := out[start:]
	binary.BigEndian.PutUint32(message[lengthAt:], uint32(len(message)-messageChecksumAt))
	binary.BigEndian.PutUint32(message[messageChecksumAt:], crc32.ChecksumIEEE(message[messageMagicAt:]))
	return out
}
