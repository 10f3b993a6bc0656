// Package compact holds the primitives of the binary push request and the binary push and pop responses.
//
// A number is a uvarint, a signed number is a zigzag varint, a field is its length as a number followed by its bytes,
// and an ID is 16 bytes. docs/reference/compact.md specifies the messages that are built from them.
package compact

import (
	"encoding/binary"
	"errors"
)

const (
	// MediaType names this version of the encoding.
	MediaType = "application/vnd.waggle.compact.v1"
	// MediaTypeV2 must follow MediaType in Accept, because 0.3.0 brokers read only the first entry.
	MediaTypeV2 = "application/vnd.waggle.compact.v2"
	// MediaTypeV3 is version 2 with one more number after each message: its uncounted attempts.
	MediaTypeV3 = "application/vnd.waggle.compact.v3"
	// Accept is the header of a client that reads all versions.
	Accept = MediaType + ", " + MediaTypeV2 + ", " + MediaTypeV3 + ", application/json"
	// BrokerHeader identifies the process that responded to a push. A push with IfBrokerHeader gets status 421 from any other.
	BrokerHeader   = "Waggle-Broker"
	IfBrokerHeader = "Waggle-If-Broker"
)

var errTruncated = errors.New("compact encoding is truncated")

// AppendNumber appends a number of 0 or more.
func AppendNumber[T int | int64 | uint32](dst []byte, n T) []byte {
	return binary.AppendUvarint(dst, uint64(n))
}

// AppendSigned appends a number that may be negative.
func AppendSigned(dst []byte, n int64) []byte { return binary.AppendVarint(dst, n) }

// AppendField appends a field.
func AppendField[T string | []byte](dst []byte, field T) []byte {
	return append(AppendNumber(dst, len(field)), field...)
}

// Reader consumes Rest. After an error, it returns zero values.
type Reader struct {
	Rest []byte
	Err  error
}

// fail keeps the first error.
func (r *Reader) fail(err error) {
	r.Rest = nil
	if r.Err == nil {
		r.Err = err
	}
}

func (r *Reader) take(n uint64) (taken []byte) {
	if n > uint64(len(r.Rest)) {
		r.fail(errTruncated)
		return nil
	}
	taken, r.Rest = r.Rest[:n:n], r.Rest[n:]
	return taken
}

// Number reads a number.
func (r *Reader) Number() uint64 {
	n, width := binary.Uvarint(r.Rest)
	if width <= 0 {
		r.fail(errTruncated)
		return 0
	}
	r.Rest = r.Rest[width:]
	return n
}

// Signed reads a number that may be negative.
func (r *Reader) Signed() int64 {
	zigzag := r.Number()
	return int64(zigzag>>1) ^ -int64(zigzag&1)
}

// Field reads a field without copying it.
func (r *Reader) Field() []byte { return r.take(r.Number()) }

// ID reads an ID.
func (r *Reader) ID() (id [16]byte) {
	copy(id[:], r.take(16))
	return id
}
