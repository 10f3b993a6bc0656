package admin

import (
	"bytes"

	"waggle/broker/segment"
	"waggle/internal/lib/textsearch"
)

// ContentFilter selects messages by what was pushed. A message must meet all conditions, and an empty one selects all.
// Keys and headers are compared as bytes.
type ContentFilter struct {
	// Key is the whole key.
	Key []byte
	// Header is the name of a header or an SQS message attribute.
	Header []byte
	// HeaderValue is its whole value. It counts only with Header.
	HeaderValue []byte
	// Contains is a part of the payload. In JSON and text, it is matched as package textsearch describes.
	Contains []byte
}

func (f *ContentFilter) isEmpty() bool {
	return len(f.Key) == 0 && len(f.Header) == 0 && len(f.Contains) == 0
}

// matches takes the pattern of Contains, which a scan makes once.
func (f *ContentFilter) matches(pattern *textsearch.Pattern, metadata segment.Metadata, content []byte) bool {
	key, _ := metadata.RawKey()
	if len(f.Key) > 0 && !bytes.Equal(key, f.Key) {
		return false
	}
	if len(f.Header) > 0 && !f.matchesHeader(metadata) {
		return false
	}
	return metadata.Encoding().Contains(content, pattern)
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
