package client

import (
	"math"

	"waggle/internal/domain/compact"
	"waggle/internal/domain/payload"
)

// readCompactWire reads the wire block and the payload of a message in version 2.
func readCompactWire(r *compact.Reader, m *Message) {
	wire := r.Wire(math.MaxInt)
	m.Data, m.Raw, m.Wire = r.Field(), nil, nil
	if wire.IsZero() {
		return
	}

	m.Wire = &Wire{Encoding: Encoding(wire.Encoding.String()), Key: wire.Key, Timestamp: wire.Timestamp}
	m.Wire.Attributes = wireAttributesOf(&wire.Attributes)
	for _, header := range wire.Headers {
		m.Wire.Headers = append(m.Wire.Headers, WireHeader(header))
	}

	switch wire.Encoding {
	case payload.Plain:
	case payload.Null:
		m.Data = orNull(nil)
	default:
		m.Data, m.Raw = nil, m.Data
	}
}

// fillData gives the messages that arrived as raw bytes their JSON form.
func fillData(messages []Message) {
	for i := range messages {
		m := &messages[i]
		if m.Raw == nil || m.Data != nil {
			continue
		}

		encoding := payload.Base64
		if m.Wire != nil && m.Wire.Encoding == EncodingText {
			encoding = payload.Text
		}
		m.Data = payload.JSON(encoding, m.Raw)
	}
}

// compact returns the wire block of a payload with the given encoding. w may be nil.
func (w *Wire) compact(encoding payload.Encoding) compact.Wire {
	if w == nil {
		return compact.Wire{Encoding: encoding}
	}

	wire := compact.Wire{Encoding: encoding, Key: w.Key, Timestamp: w.Timestamp, Attributes: w.Attributes.compact()}
	for _, header := range w.Headers {
		wire.Headers = append(wire.Headers, compact.Header(header))
	}
	return wire
}
