// Package nats is the NATS JetStream driver.
//
// A source pulls one message at a time and sends in-progress acks until Store returns, so a database outage causes no
// redelivery. A broker that stops with an unstored message does cause one. Before those can exhaust a durable's
// MaxDeliver, which would drop the message, the source removes that limit. It changes nothing else in a durable.
package nats

import (
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"waggle/feature/connector"
)

// pingInterval makes the library give up a silent connection after 30 s.
const pingInterval = 10 * time.Second

// Driver uses a durable pull consumer, and waits for the stream's ack when it publishes. It never creates a stream.
var Driver = connector.Driver{Consume: consume, Open: open}

func connect(c connector.Connection, options ...nats.Option) (jetstream.JetStream, error) {
	options = append(
		options,
		nats.Name("waggle"),
		nats.UserInfo(c.Username, string(c.Password)),
		nats.Token(string(c.Token)),
		nats.PingInterval(pingInterval),
		// The default handler prints to standard error. explain reads these errors from the connection.
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}),
	)

	if c.TLS != nil {
		options = append(options, nats.Secure(c.TLS.Config()))
	}

	switch jwt, seed := c.NATSKey(); {
	case jwt != "":
		options = append(options, nats.UserJWTAndSeed(jwt, seed))
	case seed != "":
		options = append(options, nkey(seed))
	}

	conn, err := nats.Connect(string(c.Servers), options...)
	if err != nil {
		return nil, connectError(c.TLS.Explain(err))
	}

	js, err := jetstream.New(conn)
	if err != nil {
		conn.Close()
		return nil, err
	}
	return js, nil
}

// nkey logs in with a seed in memory. The library's own option reads a file for each connection.
func nkey(seed string) nats.Option {
	return func(options *nats.Options) error {
		pair, err := nkeys.FromSeed([]byte(seed))
		if err != nil {
			return err
		}

		public, err := pair.PublicKey()
		if err != nil {
			return err
		}
		return nats.Nkey(public, pair.Sign)(options)
	}
}

func connectError(err error) error {
	if errors.Is(err, nats.ErrAuthExpired) || errors.Is(err, nats.ErrAuthRevoked) {
		return fmt.Errorf("cannot log in to NATS; renew credentialsFile: %w", err)
	}
	if errors.Is(err, nats.ErrAuthorization) {
		const keys = "username and password, or token, credentialsFile or nkeySeed"
		return fmt.Errorf("cannot log in to NATS; check %s: %w", keys, err)
	}
	return fmt.Errorf("cannot connect to NATS: %w", err)
}

// explain adds a denied permission to an error. The server does not respond to such a request, so it only times out.
func explain(conn *nats.Conn, err error) error {
	last := conn.LastError()
	if errors.Is(last, nats.ErrPermissionViolation) {
		return fmt.Errorf("%w (last server error: %w)", err, last)
	}
	return err
}
