package spool

import (
	"encoding/binary"
	"errors"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/broker/seal"
)

// A field is a uvarint length and that many bytes.
//
//	frame body: cipher header (a field, empty without encryption), content
//	content:    tenant, producer subject (a field), messages
//	message:    flags, ID, and the fields queue, partition, transaction ID, metadata and payload
const (
	flagTransactionID = 1 << iota
	flagByKey
	// flagWire marks a message that release 0.3.0 would store wrongly. It refuses the frame and keeps the file.
	flagWire
	knownFlags = flagTransactionID | flagByKey | flagWire

	minMessageBytes = 1 + 16 + 5
)

var errMalformed = errors.New("frame content is malformed")

// encodeFrame returns room for a frame header, followed by the body. The messages belong to one request. A nil cipher leaves them unencrypted.
func encodeFrame(messages []broker.Accepted, cipher *seal.Cipher) (data []byte, err error) {
	var cipherHeader []byte
	if cipher != nil {
		if cipherHeader, err = cipher.Lock(); err != nil {
			return nil, err
		}
	}
	size := frameHeaderSize + len(cipherHeader) + len(messages[0].ProducerSub) + 64
	for i := range messages {
		m := &messages[i]
		size += minMessageBytes + 8 + len(m.Queue) + len(m.Partition) + len(m.TransactionID) + len(m.Metadata) + len(m.Payload)
	}
	data = appendField(make([]byte, frameHeaderSize, size), cipherHeader)
	content := len(data)
	data = appendField(append(data, messages[0].Tenant[:]...), messages[0].ProducerSub)
	for i := range messages {
		m := &messages[i]
		var flags byte
		if m.HasTransactionID {
			flags |= flagTransactionID
		}
		if m.ByKey {
			flags |= flagByKey
		}
		if m.NeedsWire() {
			flags |= flagWire
		}
		data = append(append(data, flags), m.ID[:]...)
		data = appendField(appendField(appendField(data, m.Queue), m.Partition), m.TransactionID)
		data = appendField(appendField(data, m.Metadata), m.Payload)
	}
	if cipher != nil {
		data = cipher.Seal(data[:content], data[content:], nil)
	}
	return data, nil
}

func appendField[T ~string | ~[]byte](dst []byte, field T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(field))), field...)
}

// decodeFrame appends the messages of a frame to dst. They share memory with its body.
func decodeFrame(dst []broker.Accepted, f frame, cipher *seal.Cipher) ([]broker.Accepted, error) {
	d := decoder{rest: f.body}
	cipherHeader := d.field()
	if len(cipherHeader) > 0 {
		err := cipher.Unlock(cipherHeader)
		if err == nil {
			d.rest, err = cipher.Open(nil, d.rest, nil)
		}
		if err != nil {
			return nil, err
		}
	}
	var m broker.Accepted
	m.Decrypted = len(cipherHeader) > 0
	copy(m.Tenant[:], d.take(len(uuid.Nil)))
	m.ProducerSub = string(d.field())
	for range f.count {
		fixed := d.take(1 + len(uuid.Nil))
		if d.failed || fixed[0]&^knownFlags != 0 {
			return nil, errMalformed
		}
		m.HasTransactionID, m.ByKey, m.ID = fixed[0]&flagTransactionID != 0, fixed[0]&flagByKey != 0, uuid.UUID(fixed[1:])
		m.Queue, m.Partition, m.TransactionID = d.text(m.Queue), d.text(m.Partition), d.text("")
		m.Metadata, m.Payload = d.field(), d.field()
		dst = append(dst, m)
	}
	if d.failed || len(d.rest) > 0 {
		return nil, errMalformed
	}
	return dst, nil
}

type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) take(n int) (taken []byte) {
	if d.failed = d.failed || n > len(d.rest); d.failed || n == 0 {
		return nil
	}
	taken, d.rest = d.rest[:n:n], d.rest[n:]
	return taken
}

func (d *decoder) field() []byte {
	length, width := binary.Uvarint(d.rest)
	if width <= 0 || length > maxFrameBytes {
		d.failed = true
		return nil
	}
	d.take(width)
	return d.take(int(length))
}

// text reads a field, and saves the allocation if it equals previous.
func (d *decoder) text(previous string) string {
	if field := d.field(); string(field) != previous {
		return string(field)
	}
	return previous
}
