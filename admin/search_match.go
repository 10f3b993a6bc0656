package admin

import (
	"bytes"

	"waggle/broker/segment"
	"waggle/internal/lib/jsonscan"
)

// ContentFilter selects messages by what was pushed. A message must meet all conditions, and an empty one selects all.
// Comparisons are of bytes.
type ContentFilter struct {
	// Key is the whole key.
	Key []byte
	// Header is the name of a header or an SQS message attribute.
	Header []byte
	// HeaderValue is its whole value. It counts only with Header.
	HeaderValue []byte
	// Contains is a part of the payload. In JSON, it is also sought in the strings with their escapes decoded.
	Contains []byte
}

func (f *ContentFilter) isEmpty() bool {
	return len(f.Key) == 0 && len(f.Header) == 0 && len(f.Contains) == 0
}

func (f *ContentFilter) matches(metadata segment.Metadata, payload []byte) bool {
	key, _ := metadata.RawKey()
	if len(f.Key) > 0 && !bytes.Equal(key, f.Key) {
		return false
	}
	if len(f.Header) > 0 && !f.matchesHeader(metadata) {
		return false
	}

	if bytes.Contains(payload, f.Contains) {
		return true
	}
	isJSON := metadata.Encoding() == 0
	return isJSON && jsonscan.StringsContain(payload, f.Contains)
}

func (f *ContentFilter) matchesHeader(metadata segment.Metadata) bool {
	isSought := func(name, value []byte) bool {
		return bytes.Equal(name, f.Header) && (len(f.HeaderValue) == 0 || bytes.Equal(value, f.HeaderValue))
	}

	for name, value := range metadata.RawHeaders() {
		if isSought(name, value) {
			return true
		}
	}
	for _, attribute := range metadata.Attributes().Message {
		if isSought([]byte(attribute.Name), attribute.Value) {
			return true
		}
	}
	return false
}
