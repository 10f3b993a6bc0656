package broker

import (
	"slices"
	"sync"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/contract"
	"waggle/internal/testkit/wiretap"
	"waggle/pg"
	"waggle/pg/pgtest"
)

// heldWakes is a mesh that delivers nothing until the test says so.
type heldWakes struct {
	contract.NoHints
	mu    sync.Mutex
	wakes []PushWake
}

func (h *heldWakes) Wake(tenant uuid.UUID, queue, partition string) {
	h.add(PushWake{Tenant: tenant, Queue: queue, Partition: partition})
}

func (h *heldWakes) add(wake PushWake) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.wakes = append(h.wakes, wake)
}

func (h *heldWakes) take() []PushWake {
	h.mu.Lock()
	defer h.mu.Unlock()
	wakes := h.wakes
	h.wakes = nil
	return wakes
}

// tapped is a group on brokers whose statements are recorded. They poll only when asked to. Message 0 has passed
// through partition "p" on broker 0, and all brokers have the group cached.
type tapped struct {
	*jobs
	tap   *wiretap.Tap
	wakes *heldWakes
}

func newTapped(t *testing.T, mode Delivery, brokers int) *tapped {
	t.Parallel()
	bundle := newBundleIn(t, pgtest.New(t, pgtest.Finalized()), 0)
	j := &tapped{jobs: &jobs{testBundle: bundle, mode: mode}, wakes: &heldWakes{}}
	j.tap = wiretap.New(t, j.database.URL)
	meshed := func(c *Config) { c.Hints, c.WakePushed = j.wakes, j.wakes.add }
	for range brokers {
		j.stopPeriodicPolls(j.addAt(j.tap.URL(), quiet, meshed))
	}

	j.configure(ConfigureGroupRequest{Delivery: &mode})
	j.send("z") // the first key changes the version of the queue
	j.ack(0, j.take(0, 1, 0), 0, AckCompleted)
	for i := range brokers {
		j.take(i, 1)
	}
	j.wakes.take()
	j.trips()
	return j
}

// withSpareConns gives a broker one lane and the default pools.
func (tb *testBundle) withSpareConns(url string, connectionCap int) func(*Config) {
	config := pg.Config{URL: url, MaxConns: 16, FlushConns: pg.FlushConnsFor(1), Knows: tb.knows}
	config.ConnectionCap = connectionCap
	db, err := pg.Open(tb.t.Context(), config)
	require.NoError(tb.t, err)
	tb.t.Cleanup(db.Close)
	return func(c *Config) { c.DB, c.Lanes = db, 1 }
}

// rest waits until no broker has a claim under way, or owes one.
func (j *jobs) rest() {
	j.testBundle.await("the claims to end", func() bool { return !slices.ContainsFunc(j.brokers, isClaiming) })
}

func isClaiming(b *Broker) bool {
	inFlight, owed := b.dispatcher.Claims()
	return inFlight+owed > 0
}

// wait is await, and also waits for the pop's first claim.
func (j *jobs) wait(broker int) func(want ...int) *PopAnswer {
	answer := j.await(broker)
	j.rest()
	return answer
}

// poll runs one poll on each broker, and the claims that follow from it.
func (j *jobs) poll() {
	j.stopPeriodicPolls(j.brokers...)
	j.rest()
}

// sendVia is sendTo through another broker.
func (j *jobs) sendVia(broker int, partition, keys string) {
	via := jobs{testBundle: &testBundle{t: j.t, brokers: j.brokers[broker:]}, pushed: j.pushed}
	via.sendTo(partition, keys)
	j.pushed = via.pushed
}

// trips returns those of the data plane since the last call. It leaves out polls, statistics and connection set-up.
func (j *tapped) trips() wiretap.Trips {
	j.rest()
	return j.tap.Take().With("flush_lock", "flush_claim_one", "flush_claim_each", "flush_claim", "lock_group",
		"direct_lock", "write_change", "read_head", "read_positions", "find_segments", "read_bodies", "read_replays")
}

// holdGroups locks the rows of all groups.
func (j *jobs) holdGroups() (release func()) {
	holder, err := j.connect().Begin(j.t.Context())
	require.NoError(j.t, err)
	_, err = holder.Exec(j.t.Context(), "select from waggle.consumer_group for no key update")
	require.NoError(j.t, err)
	return func() { require.NoError(j.t, holder.Rollback(j.t.Context())) }
}

// stillWaits requires that the broker's long poll has received nothing.
func (j *jobs) stillWaits(broker int) {
	j.t.Helper()
	j.rest()
	require.Equal(j.t, 1, j.brokers[broker].Parked())
}
