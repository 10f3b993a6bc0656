package node_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// spoolProducer pushes numbered messages to its own partition through one broker. It never retries, and the queue does not
// deduplicate, so a message that is stored twice is the spool's fault.
type spoolProducer struct {
	url, partition string
	acknowledged   map[int]string // message IDs by number
	buffered       atomic.Int64
}

func startSpoolProducers(t *testing.T, c cluster) (producers []*spoolProducer, stop func()) {
	require.Equal(t, http.StatusOK, call(t, http.MethodPost, c[0].url+"/api/v1/configure", `{"queue":"q","options":{"dedupWindowSeconds":0}}`).status)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, m := range c {
		p := &spoolProducer{url: m.url, partition: m.name, acknowledged: map[int]string{}}
		producers = append(producers, p)
		running.Go(func() { p.run(ctx) })
	}
	return producers, func() { cancel(); running.Wait() }
}

func (p *spoolProducer) run(ctx context.Context) {
	const batch = 50
	for first := 0; ctx.Err() == nil; first += batch {
		items := make([]string, batch)
		for i := range items {
			items[i] = fmt.Sprintf(`{"queue":"q","partition":%q,"payload":%d}`, p.partition, first+i)
		}
		got, _ := tryCall(ctx, http.MethodPost, p.url+"/api/v1/push", `{"items":[`+strings.Join(items, ",")+`]}`)
		var results []client.PushResult
		_ = json.Unmarshal([]byte(got.body), &results) // without results, nothing is acknowledged
		for i, r := range results {
			if r.Status != client.Failed {
				p.acknowledged[first+i] = r.MessageID
			}
			if r.Status == client.Buffered {
				p.buffered.Add(1)
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func (p *spoolProducer) audit(t *testing.T, c *client.Client) {
	t.Logf("%s: %d acknowledged, %d of them buffered", p.partition, len(p.acknowledged), p.buffered.Load())
	for last := -1; ; {
		got, err := c.Pop(t.Context(), client.PopRequest{Queue: "q", Partition: p.partition, Batch: 10000, AutoAck: true})
		require.NoError(t, err)
		if got == nil || len(got.Messages) == 0 {
			break
		}
		for _, m := range got.Messages {
			number, _ := strconv.Atoi(string(m.Data))
			if id, known := p.acknowledged[number]; number <= last || known && id != m.ID {
				t.Fatalf("%s: message %d follows %d with ID %s, acknowledged as %s", p.partition, number, last, m.ID, id)
			}
			delete(p.acknowledged, number)
			last = number
		}
	}
	require.Zero(t, len(p.acknowledged), "acknowledged messages lost")
}

func TestSpoolSurvivesAnOutageAndKills(t *testing.T) { spoolThroughOutage(t, 0) }

func TestSpoolSurvivesAMinuteWithoutPostgres(t *testing.T) {
	longtest.Require(t)
	spoolThroughOutage(t, time.Minute)
}

func spoolThroughOutage(t *testing.T, outage time.Duration) {
	server := pgtest.NewServer(t, nil)
	database := pgtest.New(t, pgtest.On(server), pgtest.Empty())
	c := startCluster(t, database.URL, 3, "FILE_BUFFER_DIR="+t.TempDir(), "WAGGLE_SPOOL_BYTES="+fmt.Sprint(1<<20+int(outage.Seconds())<<20))
	// The trigger slows replay down, so that the kill falls inside it.
	database.Administer(t, `create function waggle.slow() returns trigger language plpgsql as 'begin perform pg_sleep(0.2); return null; end';
		create trigger slow after insert on waggle.setting execute function waggle.slow()`)

	producers, stop := startSpoolProducers(t, c)
	time.Sleep(300 * time.Millisecond)
	server.Stop()
	await := func(what string, holds func() bool) {
		require.Eventually(t, holds, 2*time.Minute, 10*time.Millisecond, what)
	}
	for _, p := range producers {
		await("pushes are spooled", func() bool { return p.buffered.Load() >= 10000 })
	}
	time.Sleep(outage / 2)
	c[0].kill()
	time.Sleep(outage / 2)
	server.Start()

	const pending = "waggle_spool_pending_messages"
	peak := 0.0
	eventually(t, "replay has begun", func() bool {
		now := c[1].metric(t, pending)
		peak = max(peak, now)
		return now < peak
	})
	c[1].kill()
	c[1].launch(t) // the first broker is not replaced: its peers adopt its files
	await("the broker restarts", func() bool { return strings.Contains(c[1].log.String(), `"msg":"listening"`) })
	await("replay catches up under load", func() bool { return c[1].metric(t, pending)+c[2].metric(t, pending) == 0 })
	stop()
	await("the spools are empty", func() bool { return c[1].metric(t, "waggle_spool_bytes")+c[2].metric(t, "waggle_spool_bytes") == 0 })
	for _, p := range producers {
		p.audit(t, newClient(t, c[2].url))
	}
}

func TestAcksOutlastARestartWhilePushesAreSpooled(t *testing.T) {
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	c := newClient(t, startCluster(t, pgtest.New(t, pgtest.On(server)).URL, 1, "WAGGLE_SPOOL_DIR="+t.TempDir())[0].url)
	_, err := c.Push(t.Context(), []client.Item{{Queue: "q"}})
	require.NoError(t, err)
	popped, err := c.Pop(t.Context(), client.PopRequest{Queue: "q"})
	require.NoError(t, err)
	server.Stop()
	acked := make(chan client.AckResult, 1)
	go func() {
		m := popped.Messages[0]
		result, _ := c.Ack(t.Context(), "", client.Ack{TransactionID: m.TransactionID, PartitionID: m.PartitionID, LeaseID: m.LeaseID})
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
	c := startCluster(t, pgtest.New(t).URL, 2, "WAGGLE_SPOOL_DIR="+t.TempDir())
	c.awaitMesh(t)
	s := shell{T: t, dir: t.TempDir(), url: c[0].url}
	s.run(0, "", "spool maintenance on")
	require.Contains(t, s.run(0, "1\n2\n", "push q"), "buffered 2")
	require.Regexp(t, `broker-1 +maintenance +2 .*\nbroker-2`, s.run(0, "", "spool status"))
	require.Contains(t, s.run(1, "", "spool replay"), "waggle spool maintenance off")

	c[0].signal(syscall.SIGTERM)
	require.Contains(t, c[0].log.await(t, "closing spool"), `"pending":2`)
	require.Zero(t, c[0].exitCode(t, patience))
	c[0].restart(t)
	require.EqualValues(t, 2, c[0].metric(t, "queen_file_buffer_pending"), "maintenance outlives a restart")
	s.run(0, "", "spool maintenance off")
	eventually(t, "the peer follows", func() bool { return c[1].metric(t, "queen_maintenance_mode_enabled") == 0 })
	require.Regexp(t, `broker-1 +ok +0 `, s.run(0, "", "spool replay"))

	popped, err := newClient(t, c[0].url).Pop(t.Context(), client.PopRequest{Queue: "q", Batch: 5})
	require.NoError(t, err)
	require.Len(t, popped.Messages, 2)
	m := popped.Messages[1]
	acked, err := newClient(t, c[1].url).Ack(t.Context(), "", client.Ack{TransactionID: m.TransactionID, PartitionID: m.PartitionID, LeaseID: m.LeaseID})
	require.NoError(t, err)
	require.True(t, acked.LeaseReleased)
}

func TestTheSpoolOfAStoppedBrokerIsReported(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t).URL
	spooling := startCluster(t, url, 1, "WAGGLE_SPOOL_DIR="+t.TempDir())[0]
	stop := func() {
		spooling.signal(syscall.SIGTERM)
		require.Zero(t, spooling.exitCode(t, patience))
	}
	s := shell{T: t, dir: t.TempDir(), url: spooling.url}
	s.run(0, "0\n", "push q")
	s.run(0, "", "spool maintenance on")
	s.run(0, "1\n", "push q")
	stop()

	s.url = startCluster(t, url, 1, "WAGGLE_SPOOL_DIR="+t.TempDir(), "WAGGLE_NAME=other")[0].url
	orphans := func() []client.OrphanedSpool {
		list, err := newClient(t, s.url).OrphanedSpools(t.Context())
		require.NoError(t, err)
		return list
	}
	target := startCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0].url
	require.Contains(t, s.run(1, "", "copy --queue q --from "+s.url+" --to "+target), "may have left messages")
	require.Regexp(t, `broker-1 +orphaned`, s.run(1, "", "spool status"))
	forget := "spool forget " + orphans()[0].ID
	s.run(0, "", forget)
	require.Empty(t, orphans())

	spooling.restart(t)
	require.Contains(t, s.run(1, "", forget), "no orphaned spool")
	stop()
	require.Len(t, orphans(), 1, "adoption registers the directory again")
	s.run(0, "", "spool maintenance off")
	spooling.restart(t)
	stop()
	require.Empty(t, orphans())

	runSQL(t, connectTo(t, url), "update waggle.broker set seen_at = now() - interval '1 minute'")
	require.Empty(t, orphans(), "a running broker's heartbeat is stale after an outage")
}
