package compact

import (
	"errors"
	"fmt"

	"waggle/internal/domain/payload"
)

// The flags of a wire block, in the order of their members.
const (
	wireEncoding = 1 << iota
	wireKey
	wireHeaders
	wireTimestamp
	wireAttributes
	wireEnd
)

// minHeaderBytes is the size of a header with an empty name and a null value.
const minHeaderBytes = 2

var errWire = errors.New("wire has an unknown flag or encoding")

// Wire holds the members of a message's wire object. The zero value has none, and takes one byte.
type Wire struct {
	// Encoding is Plain if the payload is JSON.
	Encoding payload.Encoding
	// Key is nil if absent.
	Key []byte
	// Headers is empty if absent.
	Headers []Header
	// Timestamp is nil if absent.
	Timestamp *int64
	// Attributes is zero if absent.
	Attributes Attributes
}

// Header is an element of Wire.Headers.
type Header struct {
	// Name may be empty.
	Name []byte
	// Value is nil for a null value.
	Value []byte
}

// IsZero reports whether the wire has no members.
func (w *Wire) IsZero() bool { return w.flags() == 0 }

func (w *Wire) flags() (flags int) {
	if w.Encoding != payload.Plain {
		flags |= wireEncoding
	}
	if w.Key != nil {
		flags |= wireKey
	}
	if len(w.Headers) > 0 {
		flags |= wireHeaders
	}
	if w.Timestamp != nil {
		flags |= wireTimestamp
	}
	if !w.Attributes.IsZero() {
		flags |= wireAttributes
	}
	return flags
}

// AppendWire appends a wire block.
func AppendWire(dst []byte, w *Wire) []byte {
	flags := w.flags()
	dst = AppendNumber(dst, flags)

	if flags&wireEncoding != 0 {
		dst = AppendNumber(dst, int(w.Encoding))
	}
	if flags&wireKey != 0 {
		dst = AppendField(dst, w.Key)
	}
	if flags&wireHeaders != 0 {
		dst = appendHeaders(dst, w.Headers)
	}
	if flags&wireTimestamp != 0 {
		dst = AppendSigned(dst, *w.Timestamp)
	}
	if flags&wireAttributes != 0 {
		dst = appendAttributes(dst, &w.Attributes)
	}
	return dst
}

func appendHeaders(dst []byte, headers []Header) []byte {
	dst = AppendNumber(dst, len(headers))
	for _, header := range headers {
		dst = AppendField(dst, header.Name)
		if header.Value == nil {
			dst = append(dst, 0)
			continue
		}
		dst = AppendNumber(dst, len(header.Value)+1)
		dst = append(dst, header.Value...)
	}
	return dst
}

// Wire reads a wire block with at most maxHeaders headers, without copying its bytes.
func (r *Reader) Wire(maxHeaders int) (w Wire) {
	flags := r.Number()
	if flags >= wireEnd {
		r.fail(errWire)
		return Wire{}
	}

	if flags&wireEncoding != 0 {
		encoding := r.Number()
		if encoding > uint64(payload.Null) {
			r.fail(errWire)
			return Wire{}
		}
		w.Encoding = payload.Encoding(encoding)
	}
	if flags&wireKey != 0 {
		w.Key = r.Field()
	}
	if flags&wireHeaders != 0 {
		w.Headers = r.headers(maxHeaders)
	}
	if flags&wireTimestamp != 0 {
		w.Timestamp = new(r.Signed())
	}
	if flags&wireAttributes != 0 {
		w.Attributes = r.attributes()
	}
	return w
}

func (r *Reader) headers(limit int) []Header {
	count := r.Number()
	switch {
	case count > uint64(len(r.Rest)/minHeaderBytes):
		r.fail(errTruncated)
		return nil
	case count > uint64(limit):
		r.fail(fmt.Errorf("wire.headers must have at most %d entries", limit))
		return nil
	}

	headers := make([]Header, count)
	for i := range headers {
		headers[i].Name = r.Field()
		if size := r.Number(); size > 0 {
			headers[i].Value = r.take(size - 1)
		}
	}
	return headers
}
