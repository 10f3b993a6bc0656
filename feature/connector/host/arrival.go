package host

import (
	"bytes"
	"encoding/json"
	"maps"
	"mime"
	"slices"
	"strings"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/client"
	"waggle/feature/connector"
	"waggle/feature/pushitem"
	"waggle/internal/domain/payload"
	"waggle/internal/lib/jsonscan"
	tables "waggle/internal/storage/usertable/store"
)

const (
	contentTypeHeader = "Content-Type"
	// maxContentTypeBytes bounds the content type that is stored with a message, or taken from one.
	maxContentTypeBytes = 255
)

// arrival is a message that a source has received.
type arrival struct {
	tables.Received
	// exact says that Payload holds the received bytes, which need not be JSON. A queue then stores metadata in place
	// of Aggregate, EventType and Headers.
	exact    bool
	metadata segment.Metadata

	// origin is the message or the element as it was received. A dead letter holds its body.
	origin connector.Message
	// skipped says that the message is acknowledged and not stored.
	skipped bool
	// transformFailed says that Error comes from the source's transform.
	transformFailed bool
	// spooled says that the sender has been told that the message is stored.
	spooled bool
	// keepDead makes a dead letter of an HTTP request with an Error, which is otherwise refused.
	keepDead bool
}

// keepExactly replaces the JSON form of a message by its bytes. keyFromBody says that aggregateIdPath has matched.
func (s *source) keepExactly(r *arrival, m connector.Message, keyFromBody bool) {
	if m.Exact == nil && isJSONType(m.ContentType) && jsonscan.Check(r.Payload) == nil {
		return // the sender says that white space around the value means nothing
	}

	r.exact = true
	r.Payload = m.Body
	if m.Body == nil && (m.Exact == nil || !m.Exact.Null) {
		r.Payload = []byte{}
	}
	encoding := payload.Classify(r.Payload)

	switch {
	case m.Exact != nil && m.Exact.Key != nil && !keyFromBody:
		r.metadata = r.metadata.WithRawKey(m.Exact.Key)
	case r.Aggregate != "":
		r.metadata = r.metadata.WithKey([]byte(r.Aggregate))
	}

	if encoding != payload.Plain && isMediaType(m.ContentType) {
		maps.DeleteFunc(r.Headers, func(name, _ string) bool { return strings.EqualFold(name, contentTypeHeader) })
		r.Headers[contentTypeHeader] = m.ContentType
	}
	r.metadata = r.metadata.WithRawHeaders(s.exactHeaders(r, m))
	r.metadata = r.metadata.WithEncoding(encoding)

	if m.Exact != nil && !m.Exact.Timestamp.IsZero() {
		r.metadata = r.metadata.WithTimestamp(m.Exact.Timestamp.UnixMilli())
	}
}

// exactHeaders returns the headers to store. Those of a Kafka record keep their order.
func (s *source) exactHeaders(r *arrival, m connector.Message) []segment.Header {
	headers := sortedHeaders(r.Headers)
	if m.Exact != nil {
		headers = slices.DeleteFunc(slices.Clone(m.Exact.Headers), func(h segment.Header) bool {
			return !s.keepsRecordHeader(string(h.Name))
		})
	}
	if r.EventType == "" {
		return headers
	}

	headers = slices.DeleteFunc(headers, func(h segment.Header) bool { return string(h.Name) == connector.TopicHeader })
	return append(headers, segment.Header{Name: []byte(connector.TopicHeader), Value: []byte(r.EventType)})
}

// keepsRecordHeader selects the headers of a Kafka record: the listed ones, or else all but credentials.
func (s *source) keepsRecordHeader(name string) bool {
	if len(s.config.StoreHeaders) == 0 {
		return !connector.IsCredential(name)
	}

	isName := func(listed string) bool { return strings.EqualFold(listed, name) }
	return isName("traceparent") || isName("tracestate") || slices.ContainsFunc(s.config.StoreHeaders, isName)
}

// pushItem checks a message, and returns it as the source's queue stores it.
func (s *source) pushItem(r arrival) (broker.PushItem, error) {
	if !r.exact {
		items, err := pushitem.Convert([]client.Item{s.item(r)})
		if err != nil {
			return broker.PushItem{}, err
		}
		return items[0], nil
	}

	key, _ := r.metadata.RawKey()
	item := broker.PushItem{
		Queue:            s.config.Queue,
		Partition:        broker.DefaultPartition,
		ByKey:            len(key) > 0,
		TransactionID:    s.name + ":" + r.Key,
		HasTransactionID: true,
		Payload:          r.Payload,
		Metadata:         r.metadata,
	}
	return item, pushitem.Check(&item)
}

// row returns a message as an inbox table stores it.
func (r arrival) row() tables.Received {
	row := r.Received
	if !r.exact {
		return row
	}

	headers := map[string]string{}
	for name, value := range r.metadata.Headers() {
		headers[string(name)] = string(value)
	}
	delete(headers, connector.TopicHeader) // the row has a column for it

	wire := wireOf(r.metadata)
	if key, _ := r.metadata.Key(); string(key) != r.Aggregate && wire.Key == nil {
		wire.Key = key
	}
	row.Payload = payload.JSON(r.metadata.Encoding(), r.Payload)
	row.Headers = inboxHeaders(headers, wire)
	return row
}

func wireOf(metadata segment.Metadata) client.Wire {
	wire := client.Wire{Encoding: client.Encoding(metadata.Encoding().String())}
	wire.Key, _ = metadata.WireKey()

	headers, _ := metadata.WireHeaders()
	for name, value := range headers {
		wire.Headers = append(wire.Headers, client.WireHeader{Name: name, Value: value})
	}

	if millis, present := metadata.Timestamp(); present {
		wire.Timestamp = &millis
	}
	return wire
}

// inboxHeaders returns the headers column of a row. The wire object becomes one header, which also takes the headers
// that jsonb cannot hold.
func inboxHeaders(headers map[string]string, wire client.Wire) map[string]string {
	column := map[string]string{}
	for name, value := range headers {
		if !strings.ContainsRune(name, 0) && !strings.ContainsRune(value, 0) && name != connector.WireHeader {
			column[name] = value
		}
	}

	if len(column) < len(headers) && wire.Headers == nil {
		for _, header := range sortedHeaders(headers) {
			wire.Headers = append(wire.Headers, client.WireHeader(header))
		}
	}

	encoded, _ := json.Marshal(wire) // only bytes, numbers and a string
	if !bytes.Equal(encoded, []byte("{}")) {
		column[connector.WireHeader] = string(encoded)
	}
	return column
}

func sortedHeaders(headers map[string]string) []segment.Header {
	var sorted []segment.Header
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		sorted = append(sorted, segment.Header{Name: []byte(name), Value: []byte(headers[name])})
	}
	return sorted
}

// isMediaType reports whether text is safe to send as a Content-Type.
func isMediaType(text string) bool {
	isUnusual := func(r rune) bool { return r < ' ' || r > '~' }
	if len(text) > maxContentTypeBytes || strings.ContainsFunc(text, isUnusual) {
		return false
	}

	name, _, err := mime.ParseMediaType(text)
	return err == nil && strings.Contains(name, "/")
}

func isJSONType(contentType string) bool {
	name, _, _ := mime.ParseMediaType(contentType)
	return name == "application/json" || strings.HasSuffix(name, "+json")
}
