// Package nats is the NATS JetStream driver.
package nats

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"waggle/internal/feature/connector"
)

// Driver uses a durable pull consumer, and waits for the stream's ack when it publishes. It never creates a stream.
var Driver = connector.Driver{Consume: consume, Open: open}

func connect(c connector.Connection, options ...nats.Option) (jetstream.JetStream, error) {
	conn, err := nats.Connect(string(c.Servers), append(options, nats.Name("waggle"), nats.UserInfo(c.Username, string(c.Password)), nats.Token(string(c.Token)))...)
	if err != nil {
		return nil, err
	}
	return jetstream.New(conn)
}

func consume(ctx context.Context, source *connector.Source, store connector.Store) error {
	js, err := connect(source.Connection, nats.NoReconnect())
	if err != nil {
		return err
	}
	defer js.Conn().Close()
	consumer, err := js.Consumer(ctx, source.Stream, source.Durable)
	if errors.Is(err, jetstream.ErrConsumerNotFound) { // one message in flight keeps the order across brokers
		consumer, err = js.CreateConsumer(ctx, source.Stream, jetstream.ConsumerConfig{
			Durable: source.Durable, FilterSubject: source.FilterSubject, AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: 1, AckWait: 10 * time.Second,
		})
	}
	for err == nil && ctx.Err() == nil {
		var received jetstream.Msg
		if received, err = consumer.Next(jetstream.FetchMaxWait(2 * time.Second)); err == nil {
			err = receive(ctx, received, store)
		} else if errors.Is(err, nats.ErrTimeout) {
			err = store(ctx, nil)
		}
	}
	return err
}

func receive(ctx context.Context, received jetstream.Msg, store connector.Store) error {
	position, err := received.Metadata()
	if err != nil {
		return err
	}
	m := connector.Message{Body: received.Data(), Header: http.Header{}}
	for name := range received.Headers() {
		m.Header.Set(name, received.Headers().Get(name))
	}
	m.ID, m.Position = m.Header.Get(nats.MsgIdHdr), fmt.Sprintf("%d/%d", position.Sequence.Stream, position.Timestamp.UnixNano())
	if err := store(ctx, []connector.Message{m}); err != nil {
		return errors.Join(err, received.Nak())
	}
	return received.Ack()
}

type sender struct {
	js      jetstream.JetStream
	subject string
}

func open(d *connector.Destination) (connector.Sender, error) {
	js, err := connect(d.Connection, nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1), nats.ReconnectBufSize(-1), nats.IgnoreAuthErrorAbort())
	return sender{js, d.Subject}, err
}

func (s sender) Close() { s.js.Conn().Close() }

func (s sender) Send(ctx context.Context, m connector.Message) error {
	_, err := s.js.PublishMsg(ctx, &nats.Msg{Subject: s.subject, Data: m.Body, Header: nats.Header(m.Header)}, jetstream.WithMsgID(s.subject+":"+m.ID))
	if errors.Is(err, nats.ErrMaxPayload) {
		return &connector.SendError{Err: err, Permanent: true}
	}
	return err
}
