package host

import (
	"encoding/base64"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/net/http/httpguts"

	"waggle/broker/segment"
	"waggle/client"
	"waggle/feature/connector"
	"waggle/feature/pushitem"
	"waggle/internal/domain/payload"
	tables "waggle/internal/storage/usertable/store"
)

// maxHeaderKeyBytes is the longest binary key that is sent in a header. Web servers often allow 8 KiB for all headers.
const maxHeaderKeyBytes = 3 << 10

// outgoing returns a message as the destination's sender takes it.
func (d *destination) outgoing(m *client.Message, topic string, attempt int) connector.Message {
	out := connector.Message{ID: m.ID, Key: m.Key, Partition: m.Partition, Topic: topic, Body: m.Data}
	if m.Wire == nil {
		out.Header = d.header(m, topic, attempt)
		return out
	}

	out.Exact = &connector.Exact{Key: exactKey(m)}
	if millis := m.Wire.Timestamp; millis != nil && *millis >= 0 {
		out.Exact.Timestamp = time.UnixMilli(*millis)
	}

	switch m.Wire.Encoding {
	case "":
		out.Exact.Null = payload.IsNull(payload.Plain, m.Data)
	case client.EncodingNull:
		out.Exact.Null = true
		out.Body = []byte("null")
	default:
		out.Body = m.Bytes()
		out.ContentType = contentType(m)
	}

	out.Header = d.header(&client.Message{ID: m.ID, Key: m.Key}, topic, attempt)
	if key := m.Wire.Key; len(key) > 0 && d.config.Type != "kafka" {
		out.Header.Set("X-Message-Key", storable(string(key)))
		if len(key) <= maxHeaderKeyBytes {
			out.Header.Set("X-Message-Key-Base64", base64.StdEncoding.EncodeToString(key))
		}
	}

	own := d.ownHeaders(m)
	if d.config.Type == "kafka" || d.config.Type == "rabbitmq" {
		out.Exact.Headers = own
	} else {
		d.addAsText(out.Header, own)
	}
	return out
}

// exactKey returns a message's key of either kind, or nil.
func exactKey(m *client.Message) []byte {
	if m.Key != "" {
		return []byte(m.Key)
	}
	return m.Wire.Key
}

// contentType prefers the message's own Content-Type header to the default of its encoding.
func contentType(m *client.Message) string {
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		if strings.EqualFold(name, contentTypeHeader) && isMediaType(m.Headers[name]) {
			return m.Headers[name]
		}
	}

	if m.Wire.Encoding == client.EncodingText {
		return "text/plain; charset=utf-8"
	}
	return "application/octet-stream"
}

// ownHeaders returns the message's headers that are passed on. Only Kafka takes more than the limits of a push, so the
// others then get the headers that HTTP shows.
func (d *destination) ownHeaders(m *client.Message) []segment.Header {
	var headers []segment.Header
	size := 0
	for _, header := range m.Wire.Headers {
		headers = append(headers, segment.Header(header))
		size += len(header.Name) + len(header.Value)
	}

	tooLarge := len(headers) > pushitem.MaxHeaders || size > pushitem.MaxHeaderBytes
	if len(headers) == 0 || tooLarge && d.config.Type != "kafka" {
		headers = sortedHeaders(m.Headers)
	}
	return slices.DeleteFunc(headers, func(h segment.Header) bool { return !d.passesHeader(string(h.Name)) })
}

func (d *destination) passesHeader(name string) bool {
	for configured := range d.config.Headers {
		if strings.EqualFold(name, configured) {
			return false
		}
	}

	isKafka := d.config.Type == "kafka"
	switch {
	case connector.IsCredential(name):
		return false
	case reservedHeader.MatchString(name):
		return isKafka && strings.HasPrefix(strings.ToLower(name), "content-") // Kafka gives these no meaning
	default:
		return isKafka || len(name) <= connector.MaxHeaderName && httpguts.ValidHeaderFieldName(name)
	}
}

// addAsText adds headers for HTTP and NATS, which can repeat a name but hold neither null nor arbitrary bytes.
func (d *destination) addAsText(header http.Header, own []segment.Header) {
	for _, h := range own {
		if h.Value == nil {
			continue
		}

		name, value := string(h.Name), string(h.Value)
		if d.config.Type == "http" {
			name = http.CanonicalHeaderKey(name)
		}
		if !httpguts.ValidHeaderFieldValue(value) || !utf8.ValidString(value) {
			value = url.PathEscape(value)
		}
		header[name] = append(header[name], value)
	}
}

// row returns a message as the destination's inbox table stores it.
func (d *destination) row(m *client.Message, topic string) tables.Received {
	row := tables.Received{
		Source: d.name, Key: m.ID, Aggregate: storable(m.Key), EventType: storable(topic),
		Payload: m.Data, Headers: map[string]string{}, CorrelationID: correlationID(m),
	}
	if m.Wire == nil {
		maps.Copy(row.Headers, m.Headers)
		return row
	}

	wire, key := *m.Wire, exactKey(m)
	row.Aggregate = storable(string(key))
	if row.Aggregate != string(key) {
		wire.Key = key
	}
	row.Headers = inboxHeaders(m.Headers, wire)
	return row
}
