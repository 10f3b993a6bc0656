package node_test

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/pg/pgtest"
)

// featureStep is the schema version from which a release has the spool, KV, timers, schedules and the outbox.
const featureStep = 15

// features rolls a cluster forward, back and forward while every feature is in use. Push maintenance keeps the spool
// files on disk during each roll, so each build replays files that the other one wrote.
func (u upgrade) features(t *testing.T) {
	database := pgtest.New(t, pgtest.Empty())
	c := u.start(t, database.URL, 3, "WAGGLE_SPOOL_DIR="+t.TempDir())
	c.AwaitMesh(t)
	all := testkit.NewClient(t, c.URLs()...)
	conn := testkit.ConnectTo(t, database.URL)

	resting := storeRestingData(t, all, conn)
	load := startFeatureLoad(t, all, testkit.ConnectTo(t, database.URL))
	producers, stopProducers := ledger.StartSpoolProducers(t, c)
	awaitProgress := func() {
		load.awaitRounds(t)
		for _, p := range producers {
			before := p.Buffered.Load()
			testkit.Eventually(t, "pushes are spooled", func() bool { return p.Buffered.Load() > before })
		}
	}

	for _, build := range []string{testkit.Program(t), u.old, testkit.Program(t)} {
		require.NoError(t, all.Admin().SetPushMaintenance(t.Context(), true))
		awaitProgress()
		for _, m := range c {
			replace(t, m, build)
			awaitProgress()
		}
		require.NoError(t, all.Admin().SetPushMaintenance(t.Context(), false))
		awaitReplay(t, c)
	}
	done := migrate(t, testkit.Program(t), database.URL, "finalize")
	require.Zero(t, done.code, done.stderr)
	load.awaitRounds(t)

	stopProducers()
	awaitReplay(t, c)
	for _, p := range producers {
		p.Audit(t, all)
	}
	load.audit(t, all, conn)
	resting.audit(t, all, conn)
}

// awaitReplay waits until no broker has a spooled message, and requires that none has set a file aside.
func awaitReplay(t *testing.T, c testkit.Cluster) {
	for _, m := range c {
		own := testkit.NewClient(t, m.URL)
		testkit.Eventually(t, m.Name+" has replayed its spool", func() bool {
			status, err := own.Admin().Spool(t.Context())
			require.NoError(t, err)
			require.Empty(t, status.Kept)
			return !status.Maintenance && status.PendingMessages == 0
		})
	}
}

// restingData is written by the old release and not touched until the upgrade is complete.
type restingData struct {
	entry    client.KVEntry
	timer    *client.Timer
	schedule client.Schedule
}

var restingHeaders = map[string]string{"origin": "old release"}

func storeRestingData(t *testing.T, c *client.Client, conn *pgx.Conn) restingData {
	ctx := t.Context()
	_, err := c.KV(ctx, client.KVPut("n", "resting", []byte(`{"a":"é"}`)).WithTTL(time.Hour))
	require.NoError(t, err)

	item := client.Item{Queue: "resting", Key: "timer", Headers: restingHeaders, Payload: []byte("1")}
	_, err = c.Timers(ctx, client.TimerAfter("resting", time.Hour, item))
	require.NoError(t, err)

	_, err = c.PutSchedule(ctx, client.Schedule{
		Name: "resting", Cron: "@every 24h", Timezone: "Europe/Berlin", CatchUp: "all",
		Queue: "resting", Key: "schedule", Headers: restingHeaders, Payload: []byte("2"),
	})
	require.NoError(t, err)

	testkit.RunSQL(t, conn, `insert into waggle.outbox (topic, key, payload, headers, scheduled_at)
		values ('resting', 'outbox', '3', $1, now() + interval '1 hour')`, restingHeaders)
	return readRestingData(t, c)
}

func readRestingData(t *testing.T, c *client.Client) restingData {
	results, err := c.KV(t.Context(), client.KVGet("n", "resting"))
	require.NoError(t, err)
	require.True(t, results[0].Found)
	timer, err := c.Timer(t.Context(), "resting", "resting")
	require.NoError(t, err)
	require.NotNil(t, timer)
	schedule, err := c.Schedule(t.Context(), "resting")
	require.NoError(t, err)
	return restingData{entry: results[0].KVEntry, timer: timer, schedule: schedule}
}

// audit checks that the data reads the same, and that it is delivered whole once it is due.
func (before restingData) audit(t *testing.T, c *client.Client, conn *pgx.Conn) {
	require.Equal(t, before, readRestingData(t, c))

	testkit.RunSQL(t, conn, `
		update waggle.timer set due_at = now() where queue = 'resting';
		update waggle.schedule set next_at = now() where name = 'resting';
		update waggle.outbox set scheduled_at = now() where topic = 'resting'`)
	messages := testkit.ReceiveMessages(t, c, "resting", 3)

	want := map[string][]string{"timer": {"1"}, "schedule": {"2"}, "outbox": {"3"}}
	require.Equal(t, want, testkit.PayloadsByKey(messages))
	for _, m := range messages {
		require.Subset(t, m.Headers, restingHeaders)
	}
}
