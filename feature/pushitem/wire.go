package pushitem

import (
	"errors"

	"waggle/broker/segment"
	"waggle/internal/domain/compact"
)

// AppendWire adds the members of a wire object to the metadata that begins at start, after its key and headers. Without
// headers there, it derives them from those of the wire.
func AppendWire(arena segment.Metadata, start int, wire *compact.Wire) (segment.Metadata, error) {
	own := arena[start:]
	if wire.Key != nil {
		if _, hasKey := own.Key(); hasKey {
			return nil, errors.New("key and wire.key are both set; send only one of them")
		}
		arena = arena.WithRawKey(wire.Key)
	}

	if len(wire.Headers) > 0 {
		exact := make([]segment.Header, len(wire.Headers))
		for i, header := range wire.Headers {
			exact[i] = segment.Header(header)
		}

		if hasHeaders(own) {
			arena = arena.WithWireHeaders(exact)
		} else {
			arena = arena.WithRawHeaders(exact)
		}
	}

	arena = arena.WithEncoding(wire.Encoding)
	if wire.Timestamp != nil {
		arena = arena.WithTimestamp(*wire.Timestamp)
	}
	return arena.WithAttributes(storedAttributes(&wire.Attributes)), nil
}

func hasHeaders(metadata segment.Metadata) bool {
	for range metadata.Headers() {
		return true
	}
	return false
}

// WireOf returns the members of a stored message's wire object. They share the metadata's memory. They include an empty
// key, which the SDK's other fields cannot tell from none.
func WireOf(metadata segment.Metadata) (wire compact.Wire) {
	if !metadata.HasWire() {
		return wire
	}

	wire.Encoding = metadata.Encoding()
	if key, present := metadata.WireKey(); present {
		wire.Key = key
	}
	if HasEmptyKey(metadata) {
		wire.Key = []byte{}
	}

	headers, _ := metadata.WireHeaders()
	for name, value := range headers {
		wire.Headers = append(wire.Headers, compact.Header{Name: name, Value: value})
	}

	if millis, present := metadata.Timestamp(); present {
		wire.Timestamp = new(millis)
	}
	wire.Attributes = compactAttributes(metadata.Attributes())
	return wire
}

// HasEmptyKey reports whether a message has a key without bytes. Key delivery orders that like any other key, so its
// responses show it as a wire key even if the message has no other wire member.
func HasEmptyKey(metadata segment.Metadata) bool {
	key, present := metadata.Key()
	return present && len(key) == 0
}
