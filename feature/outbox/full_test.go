package outbox_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/connector"
)

// setLimit makes the queue "full" full with a limit of 1, and opens it with 0.
func (f *fixture) setLimit(limit int) {
	_, err := f.plane.Env.Broker.Configure(f.Context(), broker.ConfigureRequest{
		Tenant: f.relay.Config.Tenant, Queue: "full",
		Options: map[string]any{"maxBytes": limit, "retentionEnabled": true, "retentionSeconds": 3600},
	})
	require.NoError(f, err)
	f.exec(`update waggle.queue set options = options || '{"fullAt":1}', version = version + 1 where name = 'full'`)
}

func TestOtherQueuesPassTheRowsOfAFullOne(t *testing.T) {
	t.Parallel()
	forEachTable(t, func(t *testing.T, f *fixture) {
		f.setLimit(1)
		f.term.PostponeRescan()
		f.exec(`insert into $table (topic, key, payload) select 'full', 'k', '0' from generate_series(1, 2500)`)
		f.insert("1")
		require.Equal(t, []string{"1"}, append(f.poll(), f.poll()...))
		require.ErrorContains(t, f.term.Status(nil), "queue_full")

		f.setLimit(0)
		f.term.Elapse()
		for range 3 {
			f.poll()
		}
		require.Len(t, f.plane.Consume(t, f.relay.Config.Tenant, "full"), 2500)
	})
}

func TestRoutedRowsKeepTheirOrderAtAFullQueue(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)
	f.relay.Config.Routes = []connector.Route{
		{TopicPattern: "full.*", Queues: []string{"full"}},
		{TopicPattern: "*.q", Queues: []string{"q"}},
	}
	f.newTerm()
	f.term.PostponeRescan()
	f.setLimit(1)
	f.exec(`insert into $table (topic, key, payload)
		values ('full.a', 'j', '1'), ('full.q', 'k', '2'), ('only.q', 'k', '3'), ('only.q', 'j', '4')`)
	require.Equal(t, []string{"4"}, f.poll())

	f.setLimit(0)
	f.exec(`insert into $table (topic, key, payload) values ('full.b', 'j', '5'), ('only.q', 'k', '6')`)
	require.Empty(t, f.poll())
	require.Equal(t, "pending pending pending sent pending pending", f.states())

	f.term.Elapse()
	require.Equal(t, []string{"2", "3", "6"}, f.poll())
	require.ElementsMatch(t, []string{"1", "2", "5"}, f.plane.Consume(t, f.relay.Config.Tenant, "full"))
}
