package kafka

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/feature/connector"
	"waggle/internal/testkit/porttest"
)

const testTimeout = time.Minute

// testServer is a simulated Kafka broker with the topic t, which has one partition.
type testServer struct {
	*kfake.Cluster
	t          *testing.T
	connection connector.Connection
}

func newServer(t *testing.T, options ...kfake.Opt) *testServer {
	defaults := []kfake.Opt{kfake.Ports(porttest.Port(t)), kfake.SeedTopics(1, "t")}
	cluster, err := kfake.NewCluster(append(defaults, options...)...)
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	return &testServer{cluster, t, connector.Connection{BootstrapServers: cluster.ListenAddrs()[0]}}
}

func (s *testServer) client(options ...kgo.Opt) *kgo.Client {
	options = append(options, kgo.SeedBrokers(s.ListenAddrs()...), kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(0))
	c, err := kgo.NewClient(options...)
	require.NoError(s.t, err)
	s.t.Cleanup(c.Close)
	return c
}

func (s *testServer) produce(records ...*kgo.Record) {
	require.NoError(s.t, s.client().ProduceSync(s.t.Context(), records...).FirstErr())
}

func (s *testServer) source(topics ...string) *connector.Source {
	return &connector.Source{Connection: s.connection, GroupID: "g", Topics: topics}
}

// committed returns the group's offset in t, or 0.
func (s *testServer) committed() int64 {
	group := s.GroupInfo("g")
	if group == nil {
		return 0
	}
	return group.Commits["t"][0].Offset
}

func (s *testServer) awaitCommit(offset int64) {
	s.t.Helper()
	require.Eventually(s.t, func() bool { return s.committed() == offset }, testTimeout, 5*time.Millisecond)
}

// running is a source with short intervals. Its Store blocks until the test sends to commit.
type running struct {
	t        *testing.T
	received chan connector.Message
	commit   chan struct{}
	// problems and cleared drop events while they are full.
	problems chan error
	cleared  chan struct{}
	ended    chan struct{}
	err      error
}

func start(t *testing.T, source *connector.Source, adjust ...func(*consumer)) *running {
	r := &running{
		t:        t,
		received: make(chan connector.Message, 1),
		commit:   make(chan struct{}, 1),
		problems: make(chan error, 1),
		cleared:  make(chan struct{}, 1),
		ended:    make(chan struct{}),
	}
	source.OnProblem = r.report

	c := consumer{source: source, store: r.store, checkInterval: 50 * time.Millisecond, errorTTL: time.Hour}
	c.options = []kgo.Opt{
		kgo.FetchMaxWait(50 * time.Millisecond),
		kgo.HeartbeatInterval(100 * time.Millisecond),
		kgo.MetadataMinAge(50 * time.Millisecond),
	}
	for _, change := range adjust {
		change(&c)
	}

	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	go func() {
		defer close(r.ended)
		r.err = c.run(ctx)
	}()
	t.Cleanup(func() {
		cancel()
		<-r.ended
	})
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

func (r *running) report(problem error) {
	if problem == nil {
		offer(r.cleared, struct{}{})
		return
	}
	offer(r.problems, problem)
}

func offer[T any](events chan T, event T) {
	select {
	case events <- event:
	default:
	}
}

func await[T any](r *running, events chan T) (event T) {
	r.t.Helper()
	select {
	case event = <-events:
	case <-r.ended:
		r.t.Fatalf("the source ended: %v", r.err)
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

// failure waits until the source ends, and returns its error.
func (r *running) failure() error {
	<-r.ended
	return r.err
}
