package amqp

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"waggle/feature/connector"
)

const (
	// prefetch bounds the unacknowledged messages of a source, and so its batches.
	prefetch = 256
	// batchBytes ends a batch, so that a full window opens again after one commit.
	batchBytes = 4 << 20
	// stopTimeout is how long a stopping source may finish its batch. A batch that is committed but not acknowledged
	// is delivered again, which repeats its messages without an ID.
	stopTimeout = 2 * time.Second
)

var (
	errStream = errors.New("it is a stream, which would skip the messages that arrive while the source is " +
		"disconnected; bind a quorum or classic queue to the same exchange and consume that")
	errCancelled = errors.New("RabbitMQ cancelled the consumer, because the queue was deleted or is unavailable")
)

func consume(ctx context.Context, source *connector.Source, store connector.Store) error {
	s, err := connect(ctx, endpoint{url: source.ConnectionURL, tls: source.TLS})
	if err != nil {
		return err
	}
	defer s.close()

	// The connection and a running store outlast ctx by stopTimeout.
	graceful, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stopTimeout, cancel) })()
	defer context.AfterFunc(graceful, s.abort)()

	deliveries, err := s.subscribe(source.QueueName)
	if err != nil {
		return fmt.Errorf("consume the queue %q: %w", source.QueueName, err)
	}

	// The library's channel has no buffer, so it cannot tell how many messages have arrived.
	arrived := make(chan amqp.Delivery, prefetch)
	go func() {
		defer close(arrived)
		for d := range deliveries {
			s.socket.add(len(d.Body))
			arrived <- d
		}
	}()
	defer func() {
		s.close()
		for range arrived {
		}
	}()

	err = receive(ctx, arrived, func(messages []connector.Message) error {
		defer func() {
			for _, m := range messages {
				s.socket.add(-len(m.Body))
			}
		}()
		if s.channel.IsClosed() { // RabbitMQ has taken the messages back
			return amqp.ErrClosed
		}
		return store(graceful, messages)
	})
	return s.closeCause(err)
}

// subscribe starts a consumer, unless the queue is a stream.
func (s *session) subscribe(queue string) (<-chan amqp.Delivery, error) {
	if err := s.channel.Qos(prefetch, 0, false); err != nil {
		return nil, err
	}

	// AMQP 0-9-1 does not reveal a queue's type. Priority 0 is the default of the other types, and streams refuse it.
	arguments := amqp.Table{"x-priority": int32(0)}
	deliveries, err := s.channel.Consume(queue, "", false, false, false, false, arguments)
	refusal, refused := errors.AsType[*amqp.Error](err)
	if refused && refusal.Code == amqp.PreconditionFailed && strings.Contains(refusal.Reason, "'x-priority'") {
		return nil, errStream
	}
	return deliveries, err
}

// receive stores the deliveries in batches, and acknowledges each batch afterwards. The first batch is empty.
func receive(ctx context.Context, arrived <-chan amqp.Delivery, store func([]connector.Message) error) error {
	if err := store(nil); err != nil {
		return err
	}

	for ctx.Err() == nil {
		var last amqp.Delivery
		var open bool
		select {
		case <-ctx.Done():
			return ctx.Err()
		case last, open = <-arrived:
		}
		if !open {
			return errCancelled
		}

		messages := []connector.Message{messageOf(last)}
		for size := len(last.Body); size < batchBytes && len(arrived) > 0; size += len(last.Body) {
			last = <-arrived
			messages = append(messages, messageOf(last))
		}

		if err := store(messages); err != nil {
			return err
		}
		if err := last.Ack(true); err != nil {
			return err
		}
	}
	return ctx.Err()
}
