// Package compact holds the primitives of the binary push and pop responses, which clients request through Accept.
//
// A number is a uvarint, a field is its length as a number followed by its bytes, and an ID is 16 bytes.
//
//	push:    for each item: status (field), message ID, and the timer key (field) if the status is "scheduled"
//	pop:     lease ID, group (field), number of messages, and then parts until the end
//	part:    queue (field), partition (field), partition ID, number of messages, messages
//	message: ID, transaction ID, trace ID and producer (fields), creation time in Unix microseconds, delivery attempt, schema version,
//	         key (field), for each header the number 1 and its name and value (fields), the number 0, payload (field)
//
// Version 2 is for the pop responses that version 1 cannot express: those with key or message delivery, and those that
// follow acks in the same request.
//
//	pop:     the JSON array of ack results (field, empty without acks), delivery mode (field, empty for partition
//	         delivery), and then as in version 1
//	message: its offset if the delivery mode is not empty, and then as in version 1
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
	// BrokerHeader identifies the process that responded to a push. A push with IfBrokerHeader gets status 421 from any other.
	BrokerHeader   = "Waggle-Broker"
	IfBrokerHeader = "Waggle-If-Broker"
)

var errTruncated = errors.New("compact response is truncated")

// AppendNumber appends a number of 0 or more.
func AppendNumber[T int | int64 | uint32](dst []byte, n T) []byte {
	return binary.AppendUvarint(dst, uint64(n))
}

// AppendField appends a field.
func AppendField[T string | []byte](dst []byte, field T) []byte {
	return append(AppendNumber(dst, len(field)), field...)
}

// Reader consumes Rest. After an error, it returns zero values.
type Reader struct {
	Rest []byte
	Err  error
}

func (r *Reader) take(n uint64) (taken []byte) {
	if n > uint64(len(r.Rest)) {
		r.Rest, r.Err = nil, errTruncated
		return nil
	}
	taken, r.Rest = r.Rest[:n:n], r.Rest[n:]
	return taken
}

// Number reads a number.
func (r *Reader) Number() uint64 {
	n, width := binary.Uvarint(r.Rest)
	if width <= 0 {
		r.Rest, r.Err = nil, errTruncated
		return 0
	}
	r.Rest = r.Rest[width:]
	return n
}

// Field reads a field without copying it.
func (r *Reader) Field() []byte { return r.take(r.Number()) }

// ID reads an ID.
func (r *Reader) ID() (id [16]byte) {
	copy(id[:], r.take(16))
	return id
}
