package amqp

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	amqp "github.com/rabbitmq/amqp091-go"

	"waggle/feature/connector"
)

// maxNameBytes is the protocol's limit for a routing key and an exchange name.
const maxNameBytes = 255

var (
	errNacked     = errors.New("RabbitMQ rejected the message; check whether a bound queue is full or unavailable")
	errUnroutable = errors.New("the message is unroutable")
)

// sender gives each concurrent message a session, so that a return belongs to it and a timeout can close the
// connection.
type sender struct {
	config *connector.Destination
	idle   chan *session
}

func open(d *connector.Destination) (connector.Sender, error) {
	if len(d.Exchange) > maxNameBytes {
		return nil, fmt.Errorf("exchange must have at most %d bytes", maxNameBytes)
	}
	return sender{d, make(chan *session, max(d.Concurrency, 16))}, nil
}

// Close implements connector.Sender.
func (s sender) Close() {
	var closing sync.WaitGroup
	for len(s.idle) > 0 {
		closing.Go((<-s.idle).close)
	}
	closing.Wait()
}

// Send implements connector.Sender.
func (s sender) Send(ctx context.Context, m connector.Message) error {
	key := s.config.AddressOf(m)
	if len(key) > maxNameBytes {
		const format = "the routing key has %d bytes, and RabbitMQ allows %d; shorten routingKey or the topic"
		return &connector.SendError{Err: fmt.Errorf(format, len(key), maxNameBytes), Permanent: true}
	}

	c, err := s.session(ctx)
	if err != nil {
		return err
	}

	finish := context.AfterFunc(ctx, c.abort)
	m.ContentType = s.config.ContentTypeOf(m)
	err = c.publish(ctx, s.config.Exchange, key, m)
	intact := finish()
	if intact && errors.Is(err, errUnroutable) { // other routing keys can still use the session
		s.release(c)
		return err
	}
	if err != nil {
		defer c.close()
		return c.explain(ctx, err)
	}

	if intact {
		s.release(c)
	}
	return nil
}

// session returns an idle session or a new one.
func (s sender) session(ctx context.Context) (*session, error) {
	for {
		select {
		case c := <-s.idle:
			if !c.channel.IsClosed() {
				return c, nil
			}
			c.close()
		default:
			return connect(ctx, endpoint{url: s.config.URL, tls: s.config.TLS})
		}
	}
}

func (s sender) release(c *session) {
	select {
	case s.idle <- c:
	default:
		c.close()
	}
}

// publish returns nil once RabbitMQ has routed and confirmed the message.
func (s *session) publish(ctx context.Context, exchange, key string, m connector.Message) error {
	p := amqp.Publishing{
		MessageId:    m.ID,
		Body:         m.Body,
		ContentType:  m.MediaType(),
		DeliveryMode: amqp.Persistent,
		Headers:      tableOf(m),
	}

	confirmation, err := s.channel.PublishWithDeferredConfirmWithContext(ctx, exchange, key, true, false, p)
	if err != nil {
		return err
	}
	confirmed, err := confirmation.WaitContext(ctx)
	if err != nil {
		return err
	}

	if !confirmed {
		return errNacked
	}
	if len(s.returned) > 0 { // a return precedes its confirm
		<-s.returned
		return fmt.Errorf("%w; bind a queue to the exchange %q and the key %q", errUnroutable, exchange, key)
	}
	return nil
}

// explain finds the cause of a failed publish. The library reports a closed channel as a nack.
func (s *session) explain(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		if alarm := s.alarm.Load(); alarm != nil && alarm.Active {
			return fmt.Errorf("RabbitMQ blocks publishers until its resource alarm ends: %s", alarm.Reason)
		}
		return fmt.Errorf("RabbitMQ did not confirm the message in time: %w", context.Cause(ctx))
	}

	err = s.closeCause(err)
	refusal, refused := errors.AsType[*amqp.Error](err)
	if refused && refusal.Code == amqp.PreconditionFailed && strings.Contains(refusal.Reason, "message size") {
		return &connector.SendError{Err: fmt.Errorf("%w; raise its max_message_size", err), Permanent: true}
	}
	return err
}
