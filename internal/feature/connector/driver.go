package connector

import (
	"context"
	"net/http"
	"regexp"
	"time"
)

// TopicHeader carries an outbox row's topic when a route has sent it to a queue of another name.
const TopicHeader = "waggle-topic"

// Message is a message as another system sees it. ID is stable over redeliveries, and empty if that system has none.
type Message struct {
	ID, Key, Topic string
	// Position identifies a received message that has no ID.
	Position string
	// Partition is the waggle partition of a message that is being sent. Messages without a key are ordered by it.
	Partition string
	Header    http.Header
	Body      []byte
}

// Store commits received messages in order. It retries while the database is unavailable, so it can block for minutes,
// and fails only when its context ends. A driver keeps its deliveries from being redelivered in the meantime.
// It also calls Store without messages once it is connected, which tells the status that an idle source has recovered.
type Store func(context.Context, []Message) error

// Driver connects to another broker.
type Driver struct {
	// Consume passes messages to store and acknowledges them afterwards, until the context ends or the connection fails.
	Consume func(context.Context, *Source, Store) error
	// Open must not wait for a connection.
	Open func(*Destination) (Sender, error)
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
