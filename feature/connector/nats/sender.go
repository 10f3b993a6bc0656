package nats

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/singleflight"

	"waggle/feature/connector"
)

// The server's codes for a message over the stream's MaxMsgSize, and for headers over 64 KiB.
const (
	codeMessageTooLarge jetstream.ErrorCode = 10054
	codeHeaderTooLarge  jetstream.ErrorCode = 10097
)

// sender publishes to one subject, or to those of a template. It connects on first use, and the library reconnects
// from then on.
type sender struct {
	config  *connector.Destination
	dialing singleflight.Group
	pending pending

	mu sync.Mutex // guards what follows
	js jetstream.JetStream
	// failure is why the library last lost its connection or could not restore it.
	failure error
	closed  bool
}

func open(d *connector.Destination) (connector.Sender, error) {
	return &sender{config: d, failure: nats.ErrDisconnected}, nil
}

// Send implements connector.Sender.
func (s *sender) Send(ctx context.Context, m connector.Message) error {
	js, err := s.connection(ctx)
	if err != nil {
		return err
	}

	if m.ContentType != "" {
		m.Header.Set("Content-Type", s.config.ContentTypeOf(m))
	}

	subject := s.config.AddressOf(m)
	message := &nats.Msg{Subject: subject, Data: m.Body, Header: nats.Header(m.Header)}
	id := subject + ":" + m.ID
	if s.config.Template == nil {
		_, err = js.PublishMsg(ctx, message, jetstream.WithMsgID(id))
	} else {
		err = s.pending.publish(ctx, js, message, id, s.config.Timeout())
	}

	switch {
	case err == nil:
		return nil
	case isTooLarge(err):
		err = fmt.Errorf("NATS refuses a message of %d bytes on the subject %q: %w", message.Size(), subject, err)
		return &connector.SendError{Err: err, Permanent: true}
	case !js.Conn().IsConnected():
		s.mu.Lock()
		defer s.mu.Unlock()
		return connectError(s.failure)
	case errors.Is(err, jetstream.ErrNoStreamResponse):
		return fmt.Errorf("no NATS stream takes the subject %q; create one or correct the subject: %w", subject, err)
	default:
		return explain(js.Conn(), fmt.Errorf("publish to the NATS subject %q: %w", subject, err))
	}
}

// Close implements connector.Sender.
func (s *sender) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.closed = true
	if s.js != nil {
		s.js.Conn().Close()
	}
}

func isTooLarge(err error) bool {
	var refusal *jetstream.APIError
	if errors.As(err, &refusal) {
		return refusal.ErrorCode == codeMessageTooLarge || refusal.ErrorCode == codeHeaderTooLarge
	}
	return errors.Is(err, nats.ErrMaxPayload)
}

// connection connects if necessary. Concurrent calls share one attempt.
func (s *sender) connection(ctx context.Context) (jetstream.JetStream, error) {
	if js := s.current(); js != nil {
		return js, nil
	}

	select {
	case result := <-s.dialing.DoChan("", s.dial):
		js, _ := result.Val.(jetstream.JetStream)
		return js, result.Err
	case <-ctx.Done():
		return nil, connectError(ctx.Err())
	}
}

// current returns nil before the first connection, and after a protocol error, for which the library does not
// reconnect.
func (s *sender) current() jetstream.JetStream {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.js == nil || s.js.Conn().IsClosed() {
		return nil
	}
	return s.js
}

func (s *sender) dial() (any, error) {
	if js := s.current(); js != nil {
		return js, nil
	}

	js, err := connect(
		s.config.Connection,
		nats.MaxReconnects(-1),
		nats.ReconnectBufSize(-1),
		nats.IgnoreAuthErrorAbort(),
		nats.DisconnectErrHandler(s.recordFailure),
		nats.ReconnectErrHandler(func(conn *nats.Conn, err error) { s.recordFailure(conn, s.config.TLS.Explain(err)) }),
	)
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.closed {
		js.Conn().Close()
		return nil, nats.ErrConnectionClosed
	}
	js.Conn().SetErrorHandler(s.pending.failDenied)
	s.js = js
	return js, nil
}

func (s *sender) recordFailure(_ *nats.Conn, err error) {
	if err == nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = err
}
