package host

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/api/inprocess"
	"waggle/broker"
	"waggle/broker/segment"
	"waggle/client"
	"waggle/feature/connector"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

// rollout is a destination of the queue "q" on brokers whose files differ. It is also their sender.
type rollout struct {
	t        *testing.T
	database *pgtest.Database
	tenant   uuid.UUID
	// operator is a broker without connectors.
	operator *featuretest.Plane
	// filterTicks is given to the destinations. If it is nil, they check their filters periodically.
	filterTicks chan time.Time

	// stuck makes the key "stuck" fail, and failures counts that.
	stuck    atomic.Bool
	failures atomic.Int64

	mu sync.Mutex // guards what follows
	// pushed and received hold the payloads of each key.
	pushed, received map[string][]string
}

func newRollout(t *testing.T, options ...pgtest.Option) *rollout {
	database := pgtest.New(t, options...)
	return &rollout{
		t: t, database: database, tenant: uuid.New(), operator: featuretest.Open(t, database.URL, nil),
		pushed: map[string][]string{}, received: map[string][]string{},
	}
}

func (r *rollout) Send(_ context.Context, m connector.Message) error {
	if m.Key == "stuck" && r.stuck.Load() {
		r.failures.Add(1)
		return errors.New("stuck")
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.received[m.Key] = append(r.received[m.Key], string(m.Body))
	return nil
}

func (*rollout) Close() {}

// rolloutBroker runs the destination.
type rolloutBroker struct {
	*Host
	stop func()
}

// noHTTP fails the requests that inprocess.Direct does not serve.
type noHTTP struct{}

func (noHTTP) RoundTrip(*http.Request) (*http.Response, error) { return nil, errors.New("no HTTP API") }

func (r *rollout) start(delivery string, leads bool) *rolloutBroker {
	return r.startWith(&connector.Destination{Delivery: delivery}, leads)
}

func (r *rollout) startWith(config *connector.Destination, leads bool) *rolloutBroker {
	env := featuretest.Open(r.t, r.database.URL, nil).Env
	open := func(*connector.Destination) (connector.Sender, error) { return r, nil }
	config.Type, config.Tenant, config.Queue = "nats", r.tenant, "q"
	h := &Host{env: env}
	connectors := h.newSet(&connector.File{
		Destinations: map[string]*connector.Destination{"d": config},
		Drivers:      map[string]connector.Driver{"nats": {Open: open}},
	})
	h.current.Store(connectors)
	if leads {
		h.terms.Add(1)
	}

	d := &destination{entry: connectors.add("d", "destination", "nats", "q"), config: config}
	d.filterTicks = r.filterTicks
	d.pauses = pauseSchedule{every: time.Second, length: 300 * time.Millisecond}
	d.everywhere = append(d.everywhere, d.restart.restarting(d.run))

	c := testkit.NewClientOf(r.t, client.Config{
		Rounds: 1,
		HTTP:   &http.Client{Transport: noHTTP{}},
		Direct: inprocess.Direct{Broker: env.Broker, Tenant: r.tenant, Stopped: func() error { return nil }},
	})
	run := h.Start(func(uuid.UUID) *client.Client { return c })

	ctx, cancel := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = run(ctx) })
	r.t.Cleanup(running.Wait)
	return &rolloutBroker{Host: h, stop: func() {
		cancel()
		running.Wait()
	}}
}

// push appends one message for each key to the same partition.
func (r *rollout) push(keys ...string) {
	r.mu.Lock()
	var items []broker.PushItem
	for _, key := range keys {
		payload := fmt.Sprint(len(r.pushed[key]))
		r.pushed[key] = append(r.pushed[key], payload)

		item := broker.PushItem{Queue: "q", Partition: "p", Payload: []byte(payload)}
		if key != "" {
			item.Metadata = segment.Metadata{}.WithKey([]byte(key))
		}
		items = append(items, item)
	}
	r.mu.Unlock()

	for _, result := range r.operator.Env.Broker.Push(r.t.Context(), r.tenant, "", items) {
		require.Equal(r.t, broker.Queued, result.Status)
	}
}

// requireReceived waits for the keys' messages, and requires each once and in order.
func (r *rollout) requireReceived(keys ...string) {
	r.t.Helper()
	for _, key := range keys {
		var pushed, received []string
		testkit.Eventually(r.t, "the receiver has the messages of "+key, func() bool {
			r.mu.Lock()
			defer r.mu.Unlock()
			pushed, received = slices.Clone(r.pushed[key]), slices.Clone(r.received[key])
			return len(received) >= len(pushed)
		})
		require.Equal(r.t, pushed, received, key)
	}
}

func (r *rollout) hasMode(want broker.Delivery) bool {
	for _, queue := range []string{"q", "q.retry.destination:d"} {
		settings, err := r.operator.Env.Broker.GroupSettings(r.t.Context(), r.tenant, queue, "destination:d")
		if err != nil || settings.Delivery != want {
			return false
		}
	}
	return true
}

func (r *rollout) awaitMode(want broker.Delivery) {
	r.t.Helper()
	testkit.Eventually(r.t, fmt.Sprintf("both groups use %s delivery", want), func() bool { return r.hasMode(want) })
}

func (r *rollout) awaitFailure() {
	r.t.Helper()
	before := r.failures.Load()
	testkit.Eventually(r.t, "the stuck key is tried", func() bool { return r.failures.Load() > before })
}

// awaitStatus waits for a current error with the text, also one that a newer error hides.
func (b *rolloutBroker) awaitStatus(t *testing.T, text string) {
	t.Helper()
	e := b.current.Load().entries["destinations.d"]
	testkit.Eventually(t, "the status says: "+text, func() bool {
		e.mu.Lock()
		defer e.mu.Unlock()
		for f := range e.failures {
			if strings.Contains(f.text, text) {
				return true
			}
		}
		return false
	})
}

func (b *rolloutBroker) awaitHealthy(t *testing.T) {
	t.Helper()
	testkit.Eventually(t, "the status has no error", func() bool {
		return b.List(t.Context()).Connectors[0].LastError == ""
	})
}

func TestAChangeToKeyDeliveryWaitsForTheLeasesOfOtherBrokers(t *testing.T) {
	t.Parallel()
	r := newRollout(t, pgtest.Finalized())
	r.stuck.Store(true)
	old := r.start("", false)
	r.push("a", "stuck", "a", "b", "stuck")
	r.awaitFailure()

	changed := r.start("key", true)
	changed.awaitStatus(t, `still using partition delivery for queue "q" instead of key delivery: `+
		broker.ErrDeliveryChange.Error())

	old.stop()
	r.awaitMode(broker.PerKey)
	r.requireReceived("a", "b")

	r.stuck.Store(false)
	r.requireReceived("stuck", "a", "b")
	changed.awaitHealthy(t)
}

func TestAChangeToPartitionDeliveryWaitsForOpenMessages(t *testing.T) {
	t.Parallel()
	r := newRollout(t, pgtest.Finalized())
	r.stuck.Store(true)
	old := r.start("key", false)
	r.push("stuck", "a", "b", "stuck", "a")
	r.requireReceived("a", "b")
	old.stop()

	changed := r.start("", true)
	changed.awaitStatus(t, "still using key delivery")
	r.push("a")
	r.requireReceived("a")

	r.stuck.Store(false)
	r.awaitMode(broker.PerPartition)
	r.push("a", "b", "stuck")
	r.requireReceived("stuck", "a", "b")
	changed.awaitHealthy(t)
}

func TestBrokersWithAnotherFileFollowTheLeader(t *testing.T) {
	t.Parallel()
	r := newRollout(t, pgtest.Finalized())
	follower := r.start("", false)
	r.push("a")
	r.requireReceived("a")
	r.awaitMode(broker.PerPartition)

	leader := r.start("message", true)
	r.awaitMode(broker.PerMessage)
	leader.stop()

	follower.awaitStatus(t, errLeaderDecides.Error())
	r.push("a", "b")
	r.requireReceived("a", "b")
	require.True(t, r.hasMode(broker.PerMessage))
}

func TestAGroupThatIsDeletedDuringAChangeOfModeStartsWhereTheFileSays(t *testing.T) {
	t.Parallel()
	r := newRollout(t, pgtest.Finalized())
	r.push("old")

	h := &Host{env: r.operator.Env}
	for _, start := range []string{"all", "new"} {
		config := &connector.Destination{Tenant: r.tenant, Queue: "q", Delivery: "key", StartFrom: start}
		file := &connector.File{Destinations: map[string]*connector.Destination{start: config}}
		d := &destination{entry: h.newSet(file).add(start, "destination", "nats", "q"), config: config}
		main := d.workerConfigs()[0]
		require.NoError(t, d.storeMode(t.Context(), r.tenant, &main))

		pop := broker.PopRequest{Tenant: r.tenant, Queue: "q", Group: main.Group, Delivery: broker.PerKey}
		answer, err := h.env.Broker.Pop(t.Context(), pop)
		require.NoError(t, err)
		require.Equal(t, start == "all", answer != nil, start)
		if answer != nil {
			answer.Release()
		}
	}
}

func TestAPauseWaitsForRunningAttempts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := newDestination(slowSender{})
		d.sending = make(chan struct{}, 2)
		go func() { _ = d.deliverOnce(t.Context(), delivered("1", "k", 1)) }()
		synctest.Wait()

		resume := d.suspendAttempts(t.Context())
		synctest.Wait()
		require.EqualValues(t, 1, d.describe(t.Context(), 0).Messages)

		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		require.ErrorIs(t, d.deliverOnce(ctx, delivered("2", "k", 1)), context.DeadlineExceeded)

		resume()
		require.NoError(t, d.deliverOnce(t.Context(), delivered("2", "k", 2)))
	})
}

func TestAPauseDoesNotWaitForQueuedAttempts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := newDestination(slowSender{})
		d.sending = make(chan struct{}, 2)
		for range 10 {
			go func() { _ = d.deliver(t.Context(), delivered("1", "k", 1)) }()
		}
		synctest.Wait()

		d.suspendAttempts(t.Context())
		synctest.Wait()
		require.EqualValues(t, 2, d.describe(t.Context(), 0).Messages)
	})
}

// slowSender takes longer than a stopping worker waits.
type slowSender struct{}

func (slowSender) Send(context.Context, connector.Message) error {
	time.Sleep(20 * time.Second)
	return nil
}

func (slowSender) Close() {}

func TestBrokersPauseAtTheSameTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		paused := make(chan time.Time)
		for _, started := range []time.Duration{time.Second, 17 * time.Second} {
			go func() {
				time.Sleep(started)
				defaultPauses.awaitNext(t.Context())
				paused <- time.Now()
			}()
		}
		require.Equal(t, <-paused, <-paused)
	})
}
