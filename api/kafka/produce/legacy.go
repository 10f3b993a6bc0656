package produce

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math/bits"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
)

// minMessageBytes is the size of a message of format 0 without key and value, with its offset and length.
const minMessageBytes = 26

// message is one entry of a message set, which is what clients sent before Kafka 0.11. A compressed message has
// another set as its value. See "Old Message Format" in Kafka's documentation.
type message struct {
	magic int8
	codec int
	// timestamp is negative if there is none.
	timestamp  int64
	key, value []byte
}

// convertSet converts the messages of a set. Their offsets mean nothing, and they have no producer.
func (d *decoder) convertSet(set []byte, compressed bool) *Failure {
	if len(set) == 0 {
		return Refuse(kerr.CorruptMessage, "the message set is empty")
	}

	reader := kbin.Reader{Src: set}
	for len(reader.Src) > 0 {
		left := len(reader.Src)
		m, failure := readMessage(&reader)
		switch {
		case failure != nil:
		case m.codec == codecNone:
			failure = d.convertMessage(m, left/(left-len(reader.Src)), left)
		case compressed:
			failure = Refuse(kerr.CorruptMessage, "a compressed message must not contain another")
		default:
			failure = d.convertCompressed(m)
		}
		if failure != nil {
			return failure
		}
	}
	return nil
}

func readMessage(set *kbin.Reader) (message, *Failure) {
	set.Int64() // offset
	raw := set.Bytes()
	if !set.Ok() || lengthEnd+len(raw) < minMessageBytes {
		return message{}, Refuse(kerr.CorruptMessage, "the message set is truncated")
	}

	reader := kbin.Reader{Src: raw}
	checksum := reader.Uint32()
	if crc32.ChecksumIEEE(reader.Src) != checksum {
		return message{}, Refuse(kerr.CorruptMessage, "the checksum of a message is wrong")
	}

	m := message{magic: reader.Int8(), timestamp: -1}
	m.codec = int(reader.Int8() & codecBits)
	if m.magic == 1 {
		m.timestamp = reader.Int64()
	}
	m.key = reader.NullableBytes()
	m.value = reader.NullableBytes()
	if !reader.Ok() || len(reader.Src) > 0 || m.magic != 0 && m.magic != 1 {
		return message{}, Refuse(kerr.CorruptMessage, "a message is malformed")
	}
	return m, nil
}

// convertMessage takes estimates of the records and bytes that are left, this message included.
func (d *decoder) convertMessage(m message, records, bytes int) *Failure {
	d.messages++
	if d.messages > MaxRecords {
		return errTooManyRecords
	}
	return d.add(d.storedForm(m.key, m.value, m.timestamp), records, bytes)
}

func (d *decoder) convertCompressed(m message) *Failure {
	if m.codec > codecLZ4 {
		return Refuse(kerr.UnsupportedCompressionType, "before Kafka 0.11, use gzip, snappy, lz4 or no compression")
	}
	if m.codec == codecLZ4 && m.magic == 0 {
		m.value = repairLZ4(m.value)
	}

	set, failure := d.decompress(m.codec, m.value)
	if failure != nil {
		return failure
	}
	return d.convertSet(set, true)
}

// repairLZ4 returns the frame with a correct header checksum. Format 0 has a wrong one, which Kafka ignores (KIP-57).
func repairLZ4(frame []byte) []byte {
	const descriptorAt, hasSizeBit, sizeBytes = 4, 1 << 3, 8
	checksumAt := descriptorAt + 2
	if len(frame) > descriptorAt && frame[descriptorAt]&hasSizeBit != 0 {
		checksumAt += sizeBytes
	}
	if len(frame) <= checksumAt {
		return frame
	}

	repaired := bytes.Clone(frame)
	repaired[checksumAt] = byte(shortXXH32(frame[descriptorAt:checksumAt]) >> 8)
	return repaired
}

// shortXXH32 is the hash xxHash32 with seed 0, for fewer than 16 bytes. The lz4 library does not export its own.
func shortXXH32(data []byte) uint32 {
	const prime1, prime2, prime3, prime4, prime5 = 2654435761, 2246822519, 3266489917, 668265263, 374761393
	hash := prime5 + uint32(len(data))
	for ; len(data) >= 4; data = data[4:] {
		hash = bits.RotateLeft32(hash+binary.LittleEndian.Uint32(data)*prime3, 17) * prime4
	}
	for _, b := range data {
		hash = bits.RotateLeft32(hash+uint32(b)*prime5, 11) * prime1
	}

	hash = (hash ^ hash>>15) * prime2
	hash = (hash ^ hash>>13) * prime3
	return hash ^ hash>>16
}
