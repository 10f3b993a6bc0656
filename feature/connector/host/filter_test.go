package host

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/connector"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func (r *rollout) awaitFilter(want string) {
	r.t.Helper()
	testkit.Eventually(r.t, "the group has the filter "+want, func() bool {
		settings, err := r.operator.Env.Broker.GroupSettings(r.t.Context(), r.tenant, "q", "destination:d")
		return err == nil && settings.Filter == want
	})
}

func (r *rollout) receivedOf(key string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.received[key]
}

func TestADestinationSendsWhatItsFilterMatches(t *testing.T) {
	t.Parallel()
	r := newRollout(t, pgtest.Finalized())
	r.filterTicks = make(chan time.Time, 1)
	r.push("b", "a", "b", "a")

	b := r.startWith(&connector.Destination{Delivery: "key", Filter: "@.key == 'a'"}, false)
	r.requireReceived("a")
	r.awaitMode(broker.PerKey)
	b.awaitHealthy(t)

	// As after a deletion of the group, the broker delivers everything for a while.
	_, err := r.operator.Env.Broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
		Tenant: r.tenant, Queue: "q", Group: "destination:d", Filter: new(""),
	})
	require.NoError(t, err)
	b.terms.Add(1)
	r.push("b", "a")
	r.requireReceived("a")
	r.filterTicks <- time.Now()
	r.awaitFilter("@.key == 'a'")
	require.Empty(t, r.receivedOf("b"))
}

func TestABrokerWithAnotherFilterWaitsForTheLeader(t *testing.T) {
	t.Parallel()
	r := newRollout(t, pgtest.Finalized())
	narrow := r.startWith(&connector.Destination{Filter: "@.key == 'a'"}, true)
	r.awaitFilter("@.key == 'a'")
	narrow.stop()

	r.push("b", "a")
	wide := r.startWith(&connector.Destination{}, false)
	wide.awaitStatus(t, errFilterDiffers.Error())

	wide.terms.Add(1)
	r.requireReceived("a", "b")
	wide.awaitHealthy(t)
}

// storeFilter acts as a leader with another file.
func (r *rollout) storeFilter(filter string) {
	_, err := r.operator.Env.Broker.ConfigureGroup(r.t.Context(), broker.ConfigureGroupRequest{
		Tenant: r.tenant, Queue: "q", Group: "destination:d", Filter: &filter,
	})
	require.NoError(r.t, err)
}

func TestABrokerWithAnOlderFilterLeavesWhatTheNewOneSelects(t *testing.T) {
	t.Parallel()
	for _, delivery := range []string{"partition", "key"} {
		t.Run(delivery, func(t *testing.T) {
			t.Parallel()
			r := newRollout(t, pgtest.Finalized())
			r.filterTicks = make(chan time.Time) // no check runs, so only a message can reveal the new filter
			r.push("a")
			old := r.startWith(&connector.Destination{Delivery: delivery, Filter: "@.key == 'a'"}, false)
			r.requireReceived("a")

			r.storeFilter("@.key")
			r.push("b", "b")
			old.awaitStatus(t, errFilterDiffers.Error())
			require.Empty(t, r.receivedOf("b"))

			r.startWith(&connector.Destination{Delivery: delivery, Filter: "@.key"}, true)
			r.requireReceived("b")
		})
	}
}

func TestALeaderWithoutAFilterRemovesOneThatWasStoredLater(t *testing.T) {
	t.Parallel()
	r := newRollout(t, pgtest.Finalized())
	r.push("a")
	r.startWith(&connector.Destination{}, true)
	r.requireReceived("a")

	r.storeFilter("@.key == 'a'")
	r.awaitFilter("")
	r.push("b")
	r.requireReceived("b")
}

func TestStartFromNewSkipsTheHistoryOnce(t *testing.T) {
	t.Parallel()
	for _, filter := range []string{"", "@.key"} {
		t.Run(filter, func(t *testing.T) {
			t.Parallel()
			r := newRollout(t, pgtest.Finalized())
			r.push("old")

			first := r.startWith(&connector.Destination{StartFrom: "new", Filter: filter}, true)
			r.awaitFilter(filter)
			first.stop()

			r.push("new")
			r.startWith(&connector.Destination{StartFrom: "new", Filter: filter}, true)
			r.requireReceived("new")
			require.Empty(t, r.receivedOf("old"))
		})
	}
}

func TestADestinationSeesTheMetadataThatTheBrokerSees(t *testing.T) {
	t.Parallel()
	filter, err := broker.CompileFilter([]string{"order.*"}, "@.key == '' && @.schemaVersion == 2")
	require.NoError(t, err)
	d := &destination{filter: filter}

	m := &client.Message{Headers: map[string]string{connector.TopicHeader: "order.paid"}, SchemaVersion: 2}
	require.False(t, d.excludes(m))
	m.Key = "k"
	require.True(t, d.excludes(m))
}
