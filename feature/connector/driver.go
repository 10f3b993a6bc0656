package connector

import (
	"cmp"
	"context"
	"net/http"
	"regexp"
	"time"

	"waggle/broker/segment"
)

// TopicHeader carries an outbox row's topic when a route has sent it to a queue of another name.
const TopicHeader = "waggle-topic"

// WireHeader carries a message's wire object, as JSON, in the headers of an inbox row.
const WireHeader = "waggle-wire"

// Message is a message as another system sees it. ID is stable over redeliveries, and empty if that system has none.
type Message struct {
	ID, Key, Topic string
	// Position identifies a received message that has no ID.
	Position string
	// Element tells an element of a received batch from the others, with which it shares all but Body.
	Element string
	// Partition is the waggle partition of a message that is being sent. Messages without a key are ordered by it.
	Partition string
	Header    http.Header
	Body      []byte

	// Address is the result of the destination's template, or empty if it has none. Senders call AddressOf.
	Address string

	// ContentType describes Body. It is empty if a received message has none, and if a sent one is JSON.
	ContentType string
	// Exact is set for a message received from Kafka, and for a sent message that has a wire object.
	Exact *Exact
}

// Exact holds the parts of a message that text cannot represent.
type Exact struct {
	// Key is nil for a message without a key.
	Key []byte
	// Headers are in order, and may repeat a name. A sender adds them to Message.Header, with which they share no name.
	Headers []segment.Header
	// Null says that the message has no value. A sender that cannot express this sends Body, which is then JSON null.
	Null bool
	// Timestamp is the producer's time, or zero.
	Timestamp time.Time
}

// MediaType returns the content type with which the message is sent.
func (m *Message) MediaType() string { return cmp.Or(m.ContentType, "application/json") }

// Store commits received messages in order. It retries while the database is unavailable, so it can block for minutes,
// and fails only when its context ends. A driver keeps its deliveries from being redelivered in the meantime.
// It also calls Store without messages once it is connected, which tells the status that an idle source has recovered.
type Store func(context.Context, []Message) error

// Driver connects to another broker.
type Driver struct {
	// Consume passes messages to store and acknowledges them afterwards, until the context ends or the connection
	// fails.
	Consume func(context.Context, *Source, Store) error
	// Open must not wait for a connection.
	Open func(*Destination) (Sender, error)
	// OpenBucket replaces Open for the type s3. It must not wait for a connection.
	OpenBucket func(*Destination) (Bucket, error)
}

// Sender delivers to one destination. It is safe for concurrent use.
type Sender interface {
	// Send returns nil once the receiver has confirmed the message.
	Send(context.Context, Message) error
	Close()
}

// SendError is a failure that the receiver has classified.
type SendError struct {
	Err error
	// Permanent means that the receiver rejects this message for good.
	Permanent  bool
	RetryAfter time.Duration
}

func (e *SendError) Error() string { return e.Err.Error() }

var credentialHeader = regexp.MustCompile(`(?i)authorization|cookie|signature|token$|secret|password|api[-_]?key`)

// IsCredential reports whether a header's name suggests that it holds a credential.
func IsCredential(name string) bool { return credentialHeader.MatchString(name) }
