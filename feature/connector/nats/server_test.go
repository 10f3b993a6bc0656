package nats

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/internal/testkit/natstest"
)

const testTimeout = time.Minute

// testServer is a NATS server with the stream s, which takes the subjects s.>.
type testServer struct {
	*natstest.Server
	t  *testing.T
	js jetstream.JetStream
}

// accounts returns the server's settings, given the password of the user waggle and the subjects that it is denied.
func accounts(password string, denied ...string) string {
	var quoted []string
	for _, subject := range denied {
		quoted = append(quoted, strconv.Quote(subject))
	}

	return fmt.Sprintf(`
		system_account: system
		accounts {
			system {users: [{user: system, password: system}]}
			application {
				jetstream: enabled
				users: [
					{user: admin, password: admin}
					{user: waggle, password: %q, permissions: {publish: {deny: [%s]}}}
				]
			}
		}`, password, strings.Join(quoted, ", "))
}

// newServer denies the user waggle to publish to the given subjects.
func newServer(t *testing.T, denied ...string) *testServer {
	s := &testServer{t: t, Server: natstest.New(t, accounts("secret", denied...))}
	s.Start()

	conn, err := nats.Connect(s.URL(), nats.UserInfo("admin", "admin"))
	require.NoError(t, err)
	t.Cleanup(conn.Close)

	s.js, err = jetstream.New(conn)
	require.NoError(t, err)
	s.putStream(jetstream.StreamConfig{Name: "s", Subjects: []string{"s.>"}})
	return s
}

// administer sends a request to the server's system API, and returns the data of the response.
func (s *testServer) administer(operation, request string) json.RawMessage {
	conn, err := nats.Connect(s.URL(), nats.UserInfo("system", "system"), nats.Timeout(testTimeout))
	require.NoError(s.t, err)
	defer conn.Close()

	subject := "$SYS.REQ.SERVER." + conn.ConnectedServerId() + "." + operation
	message, err := conn.Request(subject, []byte(request), testTimeout)
	require.NoError(s.t, err)

	var response struct{ Data, Error json.RawMessage }
	require.NoError(s.t, json.Unmarshal(message.Data, &response))
	require.Empty(s.t, string(response.Error))
	return response.Data
}

// disconnect closes a connection of the user waggle.
func (s *testServer) disconnect() {
	var list struct{ Connections []struct{ CID int } }
	require.NoError(s.t, json.Unmarshal(s.administer("CONNZ", `{"user": "waggle"}`), &list))
	require.NotEmpty(s.t, list.Connections)
	s.administer("KICK", fmt.Sprintf(`{"cid": %d}`, list.Connections[0].CID))
}

func (s *testServer) putStream(config jetstream.StreamConfig) {
	_, err := s.js.CreateOrUpdateStream(s.t.Context(), config)
	require.NoError(s.t, err)
}

func (s *testServer) putDurable(config jetstream.ConsumerConfig) {
	config.Durable = "d"
	_, err := s.js.CreateOrUpdateConsumer(s.t.Context(), "s", config)
	require.NoError(s.t, err)
}

func (s *testServer) durable() *jetstream.ConsumerInfo {
	durable, err := s.js.Consumer(s.t.Context(), "s", "d")
	require.NoError(s.t, err)
	return durable.CachedInfo()
}

func (s *testServer) publish(subject, body string) {
	_, err := s.js.Publish(s.t.Context(), subject, []byte(body))
	require.NoError(s.t, err)
}

func (s *testServer) connection() connector.Connection {
	return connector.Connection{Servers: connector.Secret(s.URL()), Username: "waggle", Password: "secret"}
}

func (s *testServer) source(filter string) *connector.Source {
	return &connector.Source{Connection: s.connection(), Stream: "s", Durable: "d", FilterSubject: filter}
}

// running is a call of Consume. Its Store blocks until the test sends to commit.
type running struct {
	t        *testing.T
	received chan connector.Message
	commit   chan struct{}
	problems chan error
	stop     func()
	ended    chan struct{}
	err      error
}

func start(t *testing.T, source *connector.Source) *running {
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	r := &running{
		t:        t,
		received: make(chan connector.Message, 1),
		commit:   make(chan struct{}, 1),
		problems: make(chan error, 100),
		ended:    make(chan struct{}),
	}
	r.stop = func() {
		cancel()
		<-r.ended
	}
	t.Cleanup(r.stop)

	source.OnProblem = func(err error) {
		if err != nil {
			r.problems <- err
		}
	}
	go func() {
		defer close(r.ended)
		r.err = Driver.Consume(ctx, source, r.store)
	}()
	return r
}

func (r *running) store(ctx context.Context, messages []connector.Message) error {
	for _, m := range messages {
		r.received <- m
		select {
		case <-r.commit:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func await[T any](r *running, events chan T) (event T) {
	r.t.Helper()
	select {
	case event = <-events:
	case <-r.ended:
		r.t.Fatalf("Consume ended: %v", r.err)
	}
	return event
}

// next stores one message and returns it.
func (r *running) next() connector.Message {
	r.t.Helper()
	m := await(r, r.received)
	r.commit <- struct{}{}
	return m
}

// refusal returns the error of a source that must not call Store, which would clear its status.
func refusal(t *testing.T, source *connector.Source) error {
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()

	return Driver.Consume(ctx, source, func(context.Context, []connector.Message) error {
		t.Error("Store was called")
		return context.Canceled
	})
}
