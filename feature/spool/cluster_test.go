package spool_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

func TestSpoolSurvivesAnOutageAndKills(t *testing.T) { spoolThroughOutage(t, 0) }

func TestSpoolSurvivesAMinuteWithoutPostgres(t *testing.T) {
	longtest.Require(t)
	spoolThroughOutage(t, time.Minute)
}

func spoolThroughOutage(t *testing.T, outage time.Duration) {
	server := pgtest.NewServer(t, nil)
	database := pgtest.New(t, pgtest.On(server), pgtest.Empty())
	c := testkit.StartCluster(
		t,
		database.URL,
		3,
		"FILE_BUFFER_DIR="+t.TempDir(),
		"WAGGLE_SPOOL_BYTES="+fmt.Sprint(1<<20+int(outage.Seconds())<<20),
	)
	// The trigger slows replay down, so that the kill falls inside it.
	database.Administer(
		t,
		`create function waggle.slow() returns trigger language plpgsql
			as 'begin perform pg_sleep(0.2); return null; end';
		create trigger slow after insert on waggle.setting execute function waggle.slow()`,
	)

	producers, stop := ledger.StartSpoolProducers(t, c)
	ledger.AwaitQueued(t, producers)
	server.Stop()
	await := func(what string, holds func() bool) {
		require.Eventually(t, holds, 2*time.Minute, 10*time.Millisecond, what)
	}
	for _, p := range producers {
		await("pushes are spooled", func() bool { return p.Buffered.Load() >= 10000 })
	}
	testkit.Pace(outage / 2)
	c[0].Kill()
	testkit.Pace(outage / 2)

	const pending = "waggle_spool_pending_messages"
	peak := c[1].Metric(t, pending)
	server.Start()
	testkit.Eventually(t, "replay has begun", func() bool {
		now := c[1].Metric(t, pending)
		peak = max(peak, now)
		return now < peak
	})
	c[1].Kill()
	c[1].Launch(t) // the first broker is not replaced: its peers adopt its files
	await("the broker restarts", func() bool { return strings.Contains(c[1].Log.String(), `"msg":"listening"`) })
	await("replay catches up under load", func() bool { return c[1].Metric(t, pending)+c[2].Metric(t, pending) == 0 })
	stop()
	await(
		"the spools are empty",
		func() bool { return c[1].Metric(t, "waggle_spool_bytes")+c[2].Metric(t, "waggle_spool_bytes") == 0 },
	)
	for _, p := range producers {
		p.Audit(t, testkit.NewClient(t, c[2].URL))
	}
}

func TestAcksOutlastARestartWhilePushesAreSpooled(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	c := testkit.NewClient(
		t,
		testkit.StartCluster(t, pgtest.New(t, pgtest.On(server)).URL, 1, "WAGGLE_SPOOL_DIR="+t.TempDir())[0].URL,
	)
	_, err := c.Push(t.Context(), []client.Item{{Queue: "q"}})
	require.NoError(t, err)
	popped, err := c.Pop(t.Context(), client.PopRequest{Queue: "q"})
	require.NoError(t, err)
	server.Stop()
	acked := make(chan client.AckResult, 1)
	go func() {
		result, _ := c.Ack(t.Context(), "", popped.Messages[0].Ack())
		acked <- result
	}()
	results, err := c.Push(t.Context(), []client.Item{{Queue: "q"}})
	require.NoError(t, err)
	require.Equal(t, client.Buffered, results[0].Status)
	require.Empty(t, acked, "the ack waits for the database")
	server.Start()
	require.True(t, (<-acked).Success)
}

func TestSpoolCommands(t *testing.T) {
	t.Parallel()
	c := testkit.StartCluster(t, pgtest.New(t).URL, 2, "WAGGLE_SPOOL_DIR="+t.TempDir())
	c.AwaitMesh(t)
	s := testkit.Shell{T: t, Dir: t.TempDir(), URL: c[0].URL}
	s.Run(0, "", "spool maintenance on")
	require.Contains(t, s.Run(0, "1\n2\n", "push q"), "buffered 2")
	require.Regexp(t, `broker-1 +maintenance +2 .*\nbroker-2`, s.Run(0, "", "spool status"))
	require.Contains(t, s.Run(1, "", "spool replay"), "waggle spool maintenance off")

	c[0].Signal(syscall.SIGTERM)
	require.Contains(t, c[0].Log.Await(t, "closing spool"), `"pending":2`)
	require.Zero(t, c[0].ExitCode(t, testkit.Timeout))
	c[0].Restart(t)
	require.EqualValues(t, 2, c[0].Metric(t, "queen_file_buffer_pending"), "maintenance outlives a restart")
	s.Run(0, "", "spool maintenance off")
	testkit.Eventually(
		t,
		"the peer follows",
		func() bool { return c[1].Metric(t, "queen_maintenance_mode_enabled") == 0 },
	)
	require.Regexp(t, `broker-1 +ok +0 `, s.Run(0, "", "spool replay"))

	popped, err := testkit.NewClient(t, c[0].URL).Pop(t.Context(), client.PopRequest{Queue: "q", Batch: 5})
	require.NoError(t, err)
	require.Len(t, popped.Messages, 2)
	m := popped.Messages[1]
	acked, err := testkit.NewClient(t, c[1].URL).Ack(t.Context(), "", m.Ack())
	require.NoError(t, err)
	require.True(t, acked.LeaseReleased)
}

func TestTheSpoolOfAStoppedBrokerIsReported(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t).URL
	spooling := testkit.StartCluster(t, url, 1, "WAGGLE_SPOOL_DIR="+t.TempDir())[0]
	stop := func() {
		spooling.Signal(syscall.SIGTERM)
		require.Zero(t, spooling.ExitCode(t, testkit.Timeout))
	}
	s := testkit.Shell{T: t, Dir: t.TempDir(), URL: spooling.URL}
	s.Run(0, "0\n", "push q")
	s.Run(0, "", "spool maintenance on")
	s.Run(0, "1\n", "push q")
	stop()

	s.URL = testkit.StartCluster(t, url, 1, "WAGGLE_SPOOL_DIR="+t.TempDir(), "WAGGLE_NAME=other")[0].URL
	orphans := func() []client.OrphanedSpool {
		list, err := testkit.NewClient(t, s.URL).Admin().OrphanedSpools(t.Context())
		require.NoError(t, err)
		return list
	}
	target := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0].URL
	require.Contains(t, s.Run(1, "", "copy --queue q --from "+s.URL+" --to "+target), "may have left messages")
	require.Regexp(t, `broker-1 +orphaned`, s.Run(1, "", "spool status"))
	forget := "spool forget " + orphans()[0].ID
	s.Run(0, "", forget)
	require.Empty(t, orphans())

	spooling.Restart(t)
	require.Contains(t, s.Run(1, "", forget), "no orphaned spool")
	stop()
	require.Len(t, orphans(), 1, "adoption registers the directory again")
	s.Run(0, "", "spool maintenance off")
	spooling.Restart(t)
	stop()
	require.Empty(t, orphans())

	testkit.RunSQL(t, testkit.ConnectTo(t, url), "update waggle.broker set seen_at = now() - interval '1 minute'")
	require.Empty(t, orphans(), "a running broker's heartbeat is stale after an outage")
}
