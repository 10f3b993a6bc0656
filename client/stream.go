package client

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// Stream sends values of type T to one queue, as JSON by default. It is safe for concurrent use and needs no closing.
// Share one Stream per queue: concurrent sends share requests.
//
// Messages with the same key or partition are stored in the order in which their sends returned. Others are spread over 16 partitions.
// A delayed message takes its place in that order when it is due.
// Retries rely on the queue's deduplication window, which is on by default.
type Stream[T any] struct {
	defaults Item
	codec    Codec[T]
	// writesJSON is set if the codec is a JSONWriter.
	writesJSON bool
	producer   producer
	// delayed sends the messages with a delay. They cannot be spooled, and must not hold up the others in an outage.
	delayed  producer
	idPrefix string
	ids      atomic.Uint64
}

// NewStream returns a stream. The options apply to all its messages.
func NewStream[T any](c *Client, queue string, options ...SendOption) *Stream[T] {
	return NewStreamWithCodec(c, queue, JSONCodec[T]{}, options...)
}

// NewStreamWithCodec is NewStream for payloads that the codec encodes.
func NewStreamWithCodec[T any](c *Client, queue string, codec Codec[T], options ...SendOption) *Stream[T] {
	s := &Stream[T]{defaults: withOptions(Item{Queue: queue}, options), producer: producer{client: c, queue: queue}, idPrefix: rand.Text()[:16]}
	s.delayed = producer{client: c, queue: queue, delayed: true}
	s.codec = codec
	_, s.writesJSON = codec.(JSONWriter)
	s.defaults.detach()
	s.defaults.fromStream = true
	return s
}

// SendOption sets a message's metadata or delay.
type SendOption func(*Item)

func withOptions(item Item, options []SendOption) Item {
	for _, option := range options {
		option(&item)
	}
	return item
}

// WithKey keeps the message in order with others that have the same key.
func WithKey(key string) SendOption { return func(i *Item) { i.Key = key } }

// WithPartition selects the partition, instead of the key.
func WithPartition(name string) SendOption { return func(i *Item) { i.Partition = name } }

// WithSchemaVersion selects the worker's handler.
func WithSchemaVersion(version uint32) SendOption { return func(i *Item) { i.SchemaVersion = version } }

// WithTransactionID replaces the generated ID, so that a repeated send is dropped as a duplicate. It applies to one
// send: if NewStream gets it, the stream's Send and Item fail with ErrInvalid.
func WithTransactionID(id string) SendOption { return func(i *Item) { i.TransactionID = id } }

// WithHeader adds a header.
func WithHeader(name, value string) SendOption {
	return func(i *Item) {
		headers := make(map[string]string, len(i.Headers)+1)
		maps.Copy(headers, i.Headers)
		headers[name], i.Headers = value, headers
	}
}

// Item encodes a value for SendItems, Push, a Transaction or a timer. With a transaction ID, it reaches the same
// partition as with Send in each of these ways, so it is stored once. The context's trace goes into the traceparent
// header.
func (s *Stream[T]) Item(ctx context.Context, value T, options ...SendOption) (item Item, err error) {
	if s.defaults.TransactionID != "" {
		return Item{}, fmt.Errorf("%w: WithTransactionID identifies one message; pass it to Send, not to NewStream",
			ErrInvalid)
	}

	item = s.defaults
	item.detach()
	if trace.SpanContextFromContext(ctx).IsValid() {
		if item.Headers == nil {
			item.Headers = map[string]string{}
		}
		propagation.TraceContext{}.Inject(ctx, propagation.MapCarrier(item.Headers))
	}
	if len(options) > 0 {
		item = withOptions(item, options)
	}

	encoded, err := s.codec.Encode(value)
	switch {
	case err != nil:
		return item, fmt.Errorf("%w: %w", ErrInvalid, err)
	case s.writesJSON:
		item.Payload = encoded
	case encoded == nil:
		item.Bytes = []byte{}
	default:
		item.Bytes = encoded
	}
	return item, nil
}

// Send returns when the message is durable: committed, or in a broker's spool. It retries temporary failures for up to a minute, or until
// the context ends. If the error is ErrOutcomeUnknown, the message may have been stored.
func (s *Stream[T]) Send(ctx context.Context, value T, options ...SendOption) error {
	item, err := s.Item(ctx, value, options...)
	if err != nil {
		return err
	}
	return s.SendItems(ctx, item)
}

// SendItems sends several results of Item in order. After an error, the items of some partitions may have been stored.
// The caller may reuse the items' memory as soon as it returns, also after a timeout.
func (s *Stream[T]) SendItems(ctx context.Context, items ...Item) error {
	items = slices.Clone(items)
	s.address(items)
	if !hasDelay(items) {
		return s.producer.send(ctx, items, nil)
	}

	var immediate, delayed []Item
	for i := range items {
		if items[i].isDelayed() {
			delayed = append(delayed, items[i])
		} else {
			immediate = append(immediate, items[i])
		}
	}
	if err := s.producer.send(ctx, immediate, nil); err != nil {
		return err
	}
	return s.delayed.send(ctx, delayed, nil)
}

// address gives the items their queue, transaction IDs and, where the ID decides it, partition.
func (s *Stream[T]) address(items []Item) {
	id := append(make([]byte, 0, 32), s.idPrefix...)
	var ids textArena
	for i := range items {
		item := &items[i]
		item.Queue = s.defaults.Queue
		item.fromStream = true
		item.Partition = item.partition()
		if item.TransactionID == "" {
			item.TransactionID = ids.keep(strconv.AppendUint(id, s.ids.Add(1), 36))
		}
	}
}
