package host_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/storage/usertable"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// Messages go from one queue through the peer to another queue. Each reload replaces the source, which has a backlog.
func TestReloadsOfABusySourceLoseAndRepeatNothing(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	const reloads, perReload = 15, 20
	const file = `
sources: {in: {type: %[1]s, queue: in, dedupWindowDays: %[4]d, %[2]s}}
destinations: {out: {type: %[1]s, queue: out, %[3]s}}`

	for kind, create := range map[string]func(*testing.T) connectorPeer{"nats": natsPeer, "kafka": kafkaPeer} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			peer := create(t)
			t.Cleanup(peer.start())
			peer.prepare([]byte("not JSON"))
			m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1,
				testkit.ConnectorsFile(t, file, kind, peer.source, peer.destination, 1))[0]
			c := testkit.NewClient(t, m.URL)

			items, want := make([]client.Item, reloads*perReload), map[string][]string{}
			for i := range items {
				key := fmt.Sprint(i % 20)
				items[i] = client.Item{Queue: "out", Key: key, Payload: fmt.Append(nil, i)}
				want[key] = append(want[key], fmt.Sprint(i))
			}

			var got []client.Message
			for i := range reloads {
				_, err := c.Push(t.Context(), items[i*perReload:(i+1)*perReload])
				require.NoError(t, err)
				got = append(got, testkit.ReceiveMessages(t, c, "in", 1)...)

				result := m.ReloadConnectors(t, file, kind, peer.source, peer.destination, i+2)
				require.Contains(t, result, `"changed":["sources.in"]`)
			}

			got = append(got, testkit.ReceiveMessages(t, c, "in", len(items)-len(got))...)
			require.Equal(t, want, testkit.PayloadsByKey(got))
			require.NotContains(t, m.Log.String(), "context canceled")
		})
	}
}

func TestManyReloadsKeepFewConnections(t *testing.T) {
	t.Parallel()
	const reloads = 20
	database := pgtest.New(t, pgtest.Finalized())
	conn := testkit.ConnectTo(t, database.URL)
	for _, kind := range []usertable.Kind{usertable.Inbox, usertable.Outbox} {
		table, err := usertable.New(kind, "", nil)
		require.NoError(t, err)
		testkit.RunSQL(t, conn, table.DDL())
	}
	receiver := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(receiver.Close)
	m := testkit.StartCluster(t, database.URL, 1, testkit.ConnectorsFile(t, reloadedFile, receiver.URL, 1))[0]

	for i := range reloads {
		require.Contains(t, m.ReloadConnectors(t, reloadedFile, receiver.URL, i+2), "file reloaded")
	}

	// Each of the two tables has two connections in its current version, and two in the one before.
	testkit.AwaitSQL(t, conn, `count(*) between 1 and 8 from pg_stat_activity
		where datname = current_database() and application_name like 'waggle connector%'`)
}
