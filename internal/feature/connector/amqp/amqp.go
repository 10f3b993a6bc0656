// Package amqp is the RabbitMQ driver.
package amqp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"waggle/internal/feature/connector"
)

// Driver publishes persistent messages with confirms. It declares neither queues nor exchanges.
var Driver = connector.Driver{Consume: consume, Open: open}

// prefetch bounds the unacknowledged messages of a source, and so its batches.
const prefetch = 256

type session struct {
	*amqp.Channel
	conn     *amqp.Connection
	returned chan amqp.Return
}

func connect(url connector.Secret) (s *session, err error) {
	s = &session{}
	if s.conn, err = amqp.DialConfig(string(url), amqp.Config{Dial: amqp.DefaultDial(5 * time.Second), Locale: "en_US"}); err != nil {
		return nil, err
	}
	if s.Channel, err = s.conn.Channel(); err == nil {
		s.returned, err = s.NotifyReturn(make(chan amqp.Return, 1)), cmp.Or(s.Confirm(false), s.Qos(prefetch, 0, false))
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *session) close() { _ = s.conn.CloseDeadline(time.Now().Add(time.Second)) }

func consume(ctx context.Context, source *connector.Source, store connector.Store) error {
	s, err := connect(source.ConnectionURL)
	if err != nil {
		return err
	}
	defer s.close()
	defer context.AfterFunc(ctx, s.close)()
	deliveries, err := s.Consume(source.QueueName, "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	// The library's channel has no buffer, so it cannot tell how many messages have arrived.
	arrived := make(chan amqp.Delivery, prefetch)
	go func() {
		defer close(arrived)
		for d := range deliveries {
			arrived <- d
		}
	}()
	defer func() {
		s.close()
		for range arrived {
		}
	}()
	for err = store(ctx, nil); err == nil; {
		last, open := <-arrived
		if !open || s.IsClosed() { // what has arrived can no longer be acknowledged
			return errors.New("the connection to RabbitMQ was closed")
		}
		messages := []connector.Message{messageOf(last)}
		for range len(arrived) {
			last = <-arrived
			messages = append(messages, messageOf(last))
		}
		if err = store(ctx, messages); err == nil {
			err = last.Ack(true)
		}
	}
	return err
}

func messageOf(d amqp.Delivery) connector.Message {
	m := connector.Message{ID: d.MessageId, Body: d.Body, Header: http.Header{}}
	for name, value := range d.Headers {
		m.Header.Set(name, fmt.Sprint(value))
	}
	return m
}

// sender gives each concurrent message a session, so that a return belongs to it and a timeout can close the connection.
type sender struct {
	config *connector.Destination
	idle   chan *session
}

func open(d *connector.Destination) (connector.Sender, error) {
	return sender{d, make(chan *session, max(d.Concurrency, 16))}, nil
}

func (s sender) Close() {
	for len(s.idle) > 0 {
		(<-s.idle).close()
	}
}

func (s sender) session() (*session, error) {
	for {
		select {
		case c := <-s.idle:
			if !c.IsClosed() {
				return c, nil
			}
			c.close()
		default:
			return connect(s.config.URL)
		}
	}
}

func (s sender) Send(ctx context.Context, m connector.Message) error {
	c, err := s.session()
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, c.close)
	if err = s.publish(ctx, c, m); stop() && err == nil {
		select {
		case s.idle <- c:
			return nil
		default:
		}
	}
	c.close()
	return err
}

func (s sender) publish(ctx context.Context, c *session, m connector.Message) error {
	p := amqp.Publishing{MessageId: m.ID, Body: m.Body, ContentType: "application/json", DeliveryMode: amqp.Persistent, Headers: amqp.Table{}}
	for name, values := range m.Header {
		p.Headers[name] = values[0]
	}
	key := cmp.Or(strings.ReplaceAll(s.config.RoutingKey, "{topic}", m.Topic), s.config.Queue)
	confirmation, err := c.PublishWithDeferredConfirmWithContext(ctx, s.config.Exchange, key, true, false, p)
	if err != nil {
		return err
	}
	if confirmed, err := confirmation.WaitContext(ctx); !confirmed {
		return cmp.Or(err, errors.New("the message was not confirmed; check that the exchange exists"))
	}
	if len(c.returned) > 0 { // a return precedes its confirm
		return errors.New("the message is unroutable; bind a queue to the routing key")
	}
	return nil
}
