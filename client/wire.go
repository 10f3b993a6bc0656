package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"waggle/internal/domain/payload"
)

// Encoding says how a payload that is not JSON appears in JSON. It is empty for a payload that is JSON.
type Encoding string

const (
	// EncodingText is printable UTF-8, which appears as a JSON string.
	EncodingText Encoding = "text"
	// EncodingBase64 is any bytes, which appear as {"base64":"..."}.
	EncodingBase64 Encoding = "base64"
	// EncodingNull is an absent value, such as a Kafka tombstone, which appears as null.
	EncodingNull Encoding = "null"
)

// Wire holds the parts of a message that JSON and text cannot show. It is nil for a message without any.
type Wire struct {
	// Encoding is set if the payload is not JSON.
	Encoding Encoding `json:"encoding,omitempty"`
	// Key is a key that is not UTF-8 or is longer than 1,024 bytes. The message then has no other key. In a popped
	// or fetched message, it is empty but not nil for an empty key.
	Key []byte `json:"key,omitzero"`
	// Headers is the exact list of headers, if the message's map of headers does not show all of it.
	Headers []WireHeader `json:"headers,omitempty"`
	// Timestamp is the producer's time, in Unix milliseconds.
	Timestamp *int64 `json:"timestamp,omitempty"`
	// Attributes is set if the message has typed attributes or other parts of an SQS message.
	Attributes *WireAttributes `json:"attributes,omitempty"`
}

// WireHeader is a header of any bytes. Names may repeat.
type WireHeader struct {
	// Name may be empty.
	Name []byte `json:"name"`
	// Value is nil for a null value, which differs from an empty one.
	Value []byte `json:"value"`
}

// MarshalJSON writes a nil name as an empty one.
func (h WireHeader) MarshalJSON() ([]byte, error) {
	type plain WireHeader
	if h.Name == nil {
		h.Name = []byte{}
	}
	return json.Marshal(plain(h))
}

// Clone returns a copy that shares no memory with w. It returns nil for nil.
func (w *Wire) Clone() *Wire {
	if w == nil {
		return nil
	}

	clone := &Wire{Encoding: w.Encoding, Key: bytes.Clone(w.Key), Headers: slices.Clone(w.Headers)}
	for i, header := range w.Headers {
		clone.Headers[i] = WireHeader{Name: bytes.Clone(header.Name), Value: bytes.Clone(header.Value)}
	}
	if w.Timestamp != nil {
		clone.Timestamp = new(*w.Timestamp)
	}
	clone.Attributes = w.Attributes.clone()
	return clone
}

// Size returns the number of bytes in the key, the headers and the attributes. It returns 0 for nil.
func (w *Wire) Size() int {
	if w == nil {
		return 0
	}

	size := len(w.Key) + w.Attributes.size()
	for _, header := range w.Headers {
		size += len(header.Name) + len(header.Value)
	}
	return size
}

func (w *Wire) encoding() (payload.Encoding, error) {
	if w == nil {
		return payload.Plain, nil
	}
	return payload.ParseEncoding(string(w.Encoding))
}

// decode returns the bytes that data shows. If data does not have the form of the encoding, which no broker sends, it
// returns data.
func (w *Wire) decode(data []byte) []byte {
	encoding, err := w.encoding()
	if err != nil {
		return data
	}

	original, err := payload.FromJSON(encoding, data)
	if err != nil {
		return data
	}
	return original
}

// Stored returns the bytes that a broker stores for the item, and their encoding. The error matches ErrInvalid. It does
// not check that Payload is valid JSON.
func (i *Item) Stored() ([]byte, Encoding, error) {
	stored, encoding, err := i.stored()
	if err != nil {
		return nil, "", fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return stored, Encoding(encoding.String()), nil
}

func (i *Item) stored() ([]byte, payload.Encoding, error) {
	encoding, err := i.Wire.encoding()
	if err != nil {
		return nil, 0, err
	}
	if i.Bytes == nil {
		stored, err := payload.FromJSON(encoding, orNull(i.Payload))
		if stored == nil && err == nil {
			stored = []byte{}
		}
		return stored, encoding, err
	}

	switch {
	case i.Payload != nil:
		return nil, 0, errors.New("set only one of Payload and Bytes")
	case encoding == payload.Plain:
		return i.Bytes, payload.Base64, nil
	case encoding == payload.Text && !payload.IsText(i.Bytes):
		return nil, 0, errors.New(`the encoding "text" needs UTF-8 without control characters`)
	case encoding == payload.Null && len(i.Bytes) > 0:
		return nil, 0, errors.New(`the encoding "null" allows no bytes`)
	}
	return i.Bytes, encoding, nil
}

// jsonForm returns the payload and wire object that stand for the item in a JSON request.
func (i *Item) jsonForm() (json.RawMessage, *Wire, error) {
	if i.Bytes == nil {
		return orNull(i.Payload), i.Wire, nil
	}

	stored, encoding, err := i.stored()
	if err != nil {
		return nil, nil, err
	}

	var wire Wire
	if i.Wire != nil {
		wire = *i.Wire
	}
	wire.Encoding = Encoding(encoding.String())
	return payload.JSON(encoding, stored), &wire, nil
}

// needsWire reports whether a broker of release 0.3.0 or earlier would store the item as something else.
func needsWire(items []Item) bool {
	for i := range items {
		if items[i].Bytes != nil || items[i].Wire != nil {
			return true
		}
	}
	return false
}

// requireWire returns an error unless every broker reads the wire object in JSON. It asks with an empty push, until a
// broker has confirmed it once.
func (c *Client) requireWire(ctx context.Context) error {
	if c.readsWire.Load() {
		return nil
	}

	got, err := c.pushNothing(ctx)
	switch {
	case err != nil:
		return err
	case got.takesDelay:
		c.readsWire.Store(true)
		return nil
	case got.takesCompactPush:
		return fmt.Errorf("%w: nothing was sent: the broker has no database, or needs `waggle migrate finalize`",
			ErrUnavailable)
	}
	return fmt.Errorf("nothing was stored: binary payloads and Wire are %w", errBrokerTooOld)
}
