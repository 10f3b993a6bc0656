// Package amqp is the RabbitMQ driver.
//
// A source holds its deliveries until they are stored, and never reconnects before that: each reconnect counts as a
// redelivery, and a quorum queue drops a message after 20. A destination waits for the confirm of each message.
package amqp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"waggle/feature/connector"
)

// Driver publishes persistent messages with confirms. It declares neither queues nor exchanges.
var Driver = connector.Driver{Consume: consume, Open: open}

const (
	// connectTimeout exceeds the three seconds that RabbitMQ waits before it refuses a password.
	connectTimeout = 10 * time.Second
	closeTimeout   = time.Second
)

var errConnectTimeout = fmt.Errorf("no response within %v", connectTimeout)

// session is a connection with one channel.
type session struct {
	socket  *window
	conn    *amqp.Connection
	channel *amqp.Channel
	// closed receives the error that has closed the channel, and returned an unroutable message.
	closed   chan *amqp.Error
	returned chan amqp.Return
	// alarm is the last notice that RabbitMQ has stopped or resumed reading from the connection.
	alarm atomic.Pointer[amqp.Blocking]
}

// connect opens a session. The context bounds only that.
func connect(ctx context.Context, to endpoint) (*session, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, connectTimeout, errConnectTimeout)
	defer cancel()

	s := &session{}
	finish := func() bool { return true }
	config := to.config()
	config.Dial = func(network, address string) (net.Conn, error) {
		socket, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}

		s.socket = newWindow(socket)
		finish = context.AfterFunc(ctx, s.abort)
		return s.socket, nil
	}

	err := s.handshake(to.url, config)
	if !finish() { // the library blames the credentials or the virtual host for an interrupted handshake
		err = context.Cause(ctx)
	}
	if err != nil {
		s.abort()
		return nil, fmt.Errorf("connect to RabbitMQ: %w", to.explain(err))
	}
	return s, nil
}

func (s *session) handshake(url connector.Secret, config amqp.Config) (err error) {
	s.conn, err = amqp.DialConfig(string(url), config)
	if err != nil {
		return err
	}
	notices := s.conn.NotifyBlocked(make(chan amqp.Blocking, 1))
	go func() { // ends with the connection
		for notice := range notices {
			s.alarm.Store(&notice)
		}
	}()

	s.channel, err = s.conn.Channel()
	if err != nil {
		return err
	}
	s.closed = s.channel.NotifyClose(make(chan *amqp.Error, 1))
	s.returned = s.channel.NotifyReturn(make(chan amqp.Return, 1))
	return s.channel.Confirm(false)
}

// closeCause returns the error that has closed the channel, or otherwise if it is open. Call it once.
func (s *session) closeCause(otherwise error) error {
	if !s.channel.IsClosed() {
		return otherwise
	}

	cause := <-s.closed
	switch {
	case cause == nil:
		return errors.New("the connection to RabbitMQ was closed")
	case cause.Server:
		return fmt.Errorf("RabbitMQ closed the channel: %w", cause)
	}
	return fmt.Errorf("the connection to RabbitMQ was lost: %w", cause)
}

// close lets RabbitMQ process the acks that were sent, unless it does not respond.
func (s *session) close() {
	timeout := time.AfterFunc(closeTimeout, s.abort)
	defer timeout.Stop()
	_ = s.conn.Close() // fails only if the connection is gone
}

// abort closes the socket, which ends every call that waits for RabbitMQ.
func (s *session) abort() {
	if s.socket != nil {
		_ = s.socket.Close()
	}
}
