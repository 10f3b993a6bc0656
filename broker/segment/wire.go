package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
	"slices"
	"unicode/utf8"

	"waggle/internal/domain/payload"
)

// WithBinary is the first format whose payloads need not be JSON.
const WithBinary int16 = 4

// ErrBinaryLoss is returned by Reformat for a body with binary payloads, if the target format cannot hold them.
var ErrBinaryLoss = errors.New("segment holds binary payloads, which need record format 4: " +
	"wait for retention, run `waggle queue purge`, or cancel the downgrade with `waggle migrate queue up`")

// The limits of keys and headers that HTTP shows as text. Others are kept in their wire form.
const (
	maxTextKey         = 1024
	maxTextHeaders     = 64
	maxTextHeaderBytes = 16 << 10
)

// Encoding says how a payload appears in JSON. The zero value is for a payload that is JSON.
type Encoding = payload.Encoding

// Header is a header of a protocol that allows any bytes and repeated names.
type Header struct {
	// Name is never nil.
	Name []byte
	// Value is nil for a null value, which differs from an empty one.
	Value []byte
}

// WithEncoding marks a payload that is not JSON. It adds nothing for the zero Encoding.
func (m Metadata) WithEncoding(encoding Encoding) Metadata {
	if encoding == payload.Plain {
		return m
	}
	return append(m, tagEncoding, 1, byte(encoding))
}

// Encoding returns the mark of the payload. A mark of a later release reads as base64, which can show any bytes.
func (m Metadata) Encoding() Encoding {
	field, _, marked := m.find(tagEncoding)
	switch {
	case !marked:
		return payload.Plain
	case len(field) == 1 && (Encoding(field[0]) == payload.Text || Encoding(field[0]) == payload.Null):
		return Encoding(field[0])
	default:
		return payload.Base64
	}
}

// Format returns the lowest record format that can hold a record with this metadata.
func (m Metadata) Format() int16 {
	switch {
	case len(m) == 0:
		return Format
	case m.Encoding() == payload.Plain:
		return WithMetadata
	default:
		return WithBinary
	}
}

// WithRawKey adds a key of any bytes. If it meets the rules of HTTP, Key returns it, and otherwise WireKey does.
func (m Metadata) WithRawKey(key []byte) Metadata {
	if len(key) <= maxTextKey && utf8.Valid(key) {
		return m.WithKey(key)
	}
	return appendField(append(m, tagWireKey), key)
}

// WireKey returns a key that HTTP cannot show as text.
func (m Metadata) WireKey() (key []byte, present bool) {
	key, _, present = m.find(tagWireKey)
	return key, present
}

// RawKey returns the key of either kind. Routing, key delivery and compaction use it.
func (m Metadata) RawKey() (key []byte, present bool) {
	key, present = m.Key()
	if present {
		return key, true
	}
	return m.WireKey()
}

// WithRawHeaders adds all headers of a message. Headers yields the last value of each name, as far as that is text and
// within the limits of HTTP. If that is not the whole list, WireHeaders yields the list.
func (m Metadata) WithRawHeaders(headers []Header) Metadata {
	var buffer [maxTextHeaders]int
	shown := textHeaders(buffer[:0], headers)
	for _, i := range shown {
		m = m.WithHeader(headers[i].Name, headers[i].Value)
	}
	if len(shown) == len(headers) {
		return m
	}
	return m.WithWireHeaders(headers)
}

// textHeaders appends the indexes of the headers that HTTP shows, in order. Later headers have priority.
func textHeaders(shown []int, headers []Header) []int {
	size := 0
	for i := len(headers) - 1; i >= 0 && len(shown) < maxTextHeaders; i-- {
		header := headers[i]
		grown := size + len(header.Name) + len(header.Value)
		if header.Value == nil || grown > maxTextHeaderBytes || !utf8.Valid(header.Name) || !utf8.Valid(header.Value) {
			continue
		}

		sameName := func(later int) bool { return bytes.Equal(headers[later].Name, header.Name) }
		if !slices.ContainsFunc(shown, sameName) {
			shown = append(shown, i)
			size = grown
		}
	}
	slices.Reverse(shown)
	return shown
}

// WithWireHeaders adds the exact list of headers, and leaves what Headers yields unchanged.
func (m Metadata) WithWireHeaders(headers []Header) Metadata {
	var list []byte
	for _, header := range headers {
		list = appendField(list, header.Name)
		if header.Value == nil {
			list = append(list, 0)
			continue
		}
		list = binary.AppendUvarint(list, uint64(len(header.Value))+1)
		list = append(list, header.Value...)
	}
	return appendField(append(m, tagWireHeaders), list)
}

// WireHeaders yields the exact list of headers, if the message has one. A null value is nil.
func (m Metadata) WireHeaders() (headers iter.Seq2[[]byte, []byte], present bool) {
	list, _, present := m.find(tagWireHeaders)
	return func(yield func(name, value []byte) bool) {
		for rest := list; len(rest) > 0; {
			header, after, ok := takeHeader(rest)
			if !ok || !yield(header.Name, header.Value) {
				return
			}
			rest = after
		}
	}, present
}

func takeHeader(list []byte) (header Header, rest []byte, ok bool) {
	name, rest, err := takeField(list)
	if err != nil {
		return Header{}, nil, false
	}

	n, width := binary.Uvarint(rest)
	if width <= 0 || n > uint64(len(rest)-width)+1 {
		return Header{}, nil, false
	}
	if n == 0 {
		return Header{Name: name}, rest[width:], true
	}

	end := width + int(n) - 1
	return Header{Name: name, Value: rest[width:end:end]}, rest[end:], true
}

// RawHeaders yields the headers as their producer sent them. A null value is nil.
func (m Metadata) RawHeaders() iter.Seq2[[]byte, []byte] {
	headers, present := m.WireHeaders()
	if present {
		return headers
	}
	return m.Headers()
}

// WithTimestamp adds the producer's time, in Unix milliseconds.
func (m Metadata) WithTimestamp(millis int64) Metadata {
	var buffer [binary.MaxVarintLen64]byte
	return appendField(append(m, tagTimestamp), binary.AppendVarint(buffer[:0], millis))
}

// Timestamp returns the producer's time, in Unix milliseconds.
func (m Metadata) Timestamp() (millis int64, present bool) {
	field, _, _ := m.find(tagTimestamp)
	millis, width := binary.Varint(field)
	return millis, width > 0
}

// HasWire reports whether the message has any member of the wire object.
func (m Metadata) HasWire() bool {
	for len(m) > 0 {
		if m[0] >= tagEncoding && m[0] <= tagAttributes {
			return true
		}

		_, rest, err := takeField(m[1:])
		if err != nil {
			return false
		}
		m = rest
	}
	return false
}
