package node_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	sdk "waggle/client/worker"
	"waggle/engine"
	"waggle/pg/pgtest"
)

// workerURLs makes the test binary run printingWorker.
const workerURLs = "WAGGLE_TEST_WORKER_URLS"

func printingWorker(urls string) error {
	c, err := client.New(client.Config{URLs: strings.Fields(urls), DownFor: 300 * time.Millisecond})
	if err != nil {
		return err
	}
	return sdk.Run(context.Background(), c, sdk.Config{Queue: "q", Group: "g", Lease: 2 * time.Second},
		sdk.Handle(func(_ context.Context, m sdk.Message[int]) error {
			_, err := fmt.Println(m.Key, m.Value)
			return err
		}))
}

func TestSDKLosesAndReordersNothingThroughKills(t *testing.T) {
	brokers := startCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 3)
	handled, err := os.OpenFile(t.TempDir()+"/handled", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	require.NoError(t, err)
	defer handled.Close()
	startWorker := func() *process {
		return startProgram(t, os.Args[0], []string{workerURLs + "=" + strings.Join(brokers.urls(), " ")}, handled)
	}
	c, workers := newClient(t, brokers.urls()...), []*process{startWorker(), startWorker()}
	stream := client.NewStream[int](c, "q")
	var sent [24]int
	var senders errgroup.Group
	var stopping atomic.Bool
	for key := range sent {
		senders.Go(func() (err error) {
			for ; err == nil && !stopping.Load(); sent[key]++ {
				err = stream.Send(t.Context(), sent[key], client.WithKey(fmt.Sprint(key)))
			}
			return err
		})
	}
	for i, m := range brokers {
		time.Sleep(time.Second)
		m.kill()
		workers[i%2].kill()
		workers[i%2] = startWorker()
		m.restart(t)
	}
	stopping.Store(true)
	require.NoError(t, senders.Wait())
	require.Eventually(t, func() bool {
		state, err := c.Delivery(t.Context(), client.DeliveryQuery{Queue: "q", Group: "g"})
		return err == nil && state.Subscription != nil && state.Pending == 0
	}, time.Minute, 100*time.Millisecond)

	log, err := os.ReadFile(handled.Name())
	require.NoError(t, err)
	var next [len(sent)]int
	total := 0
	for line := range strings.Lines(string(log)) {
		var key, n int
		_, _ = fmt.Sscan(line, &key, &n)
		if require.LessOrEqual(t, n, next[key], "key %d skipped a message", key); n == next[key] {
			next[key], total = n+1, total+1
		}
	}
	require.Equal(t, sent, next)
	require.Equal(t, total, len(firedMessages(t, c, "q")), "a retry stored a duplicate")
}

func TestStreamKeepsItsOrderWhenTheSpoolingBrokerDies(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	// The second broker has no spool, so it stores at once whatever reaches it.
	brokers := append(startCluster(t, database, 1, "WAGGLE_SPOOL_DIR="+t.TempDir()), startCluster(t, database, 1, "WAGGLE_NAME=direct")...)
	var turn atomic.Int64
	balancer := httptest.NewServer(&httputil.ReverseProxy{Transport: plain.Transport, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0), Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host, _ = strings.Cut(brokers[(turn.Add(1)-1)%2].url, "://")
	}})
	defer balancer.Close()
	s, stream := shell{T: t, url: brokers[0].url}, client.NewStream[int](newClient(t, balancer.URL), "q", client.WithKey("k"))
	s.run(0, "", "spool maintenance on")
	for n := range 6 {
		if n == 3 {
			require.EqualValues(t, 3, brokers[0].metric(t, "waggle_spool_pending_messages"))
			brokers[0].kill()
		}
		require.NoError(t, stream.Send(t.Context(), n))
	}
	brokers[0].restart(t)
	s.run(0, "", "spool maintenance off")
	s.run(0, "", "spool replay")
	require.Equal(t, "0\n1\n2\n3\n4\n5\n", s.run(0, "", "pop q --limit 100 --ack --data-only"))
}

// sendAndWork checks a send, a failure with its back-off, and the retry.
func sendAndWork(t *testing.T, producer, consumer *client.Client, queue string) {
	ctx, stop := context.WithTimeout(t.Context(), patience)
	defer stop()
	require.NoError(t, client.NewStream[int](producer, queue).Send(ctx, 7))
	var calls []time.Time
	config := sdk.Config{Queue: queue, Group: "g", Concurrency: 1, Logger: slog.New(slog.DiscardHandler)}
	require.NoError(t, sdk.Run(ctx, consumer, config, sdk.Handle(func(_ context.Context, m sdk.Message[int]) error {
		if calls = append(calls, time.Now()); len(calls) == 1 || m.Value != 7 {
			return sdk.RetryAfter(300*time.Millisecond, nil)
		}
		stop()
		return nil
	})))
	require.Len(t, calls, 2)
	require.GreaterOrEqual(t, calls[1].Sub(calls[0]), 300*time.Millisecond)
}

func TestAnEmbeddedBrokerJoinsAndLeadsACluster(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	brokers := startCluster(t, database, 2, "WAGGLE_NEVER_LEAD=true")
	e, err := engine.Open(t.Context(), engine.Config{DatabaseURL: database, Name: "app", MeshListen: "127.0.0.1:0"})
	require.NoError(t, err)
	defer func() { require.NoError(t, e.Close(t.Context())) }()
	remote := newClient(t, brokers.urls()...)
	eventually(t, "the embedded broker leads three members", func() bool {
		view, err := remote.Cluster(t.Context())
		return err == nil && len(view.Members) == 3 && view.Leader != nil && view.Leader.Name == "app"
	})
	sendAndWork(t, e.Client(), remote, "out")
	sendAndWork(t, remote, e.Client(), "in")
}

func BenchmarkSDKOnThreeBrokers(b *testing.B) {
	rate := func(brokers int) float64 {
		members := startCluster(b, durableDatabase(b).URL, brokers)
		c := newClient(b, members.urls()...)
		ctx, stop := context.WithCancel(b.Context())
		var handled atomic.Int64
		var working errgroup.Group
		working.Go(func() error {
			return sdk.Run(ctx, c, sdk.Config{Queue: "q", Batch: 2000}, sdk.HandleBatch(func(_ context.Context, batch []sdk.Message[string]) error {
				handled.Add(int64(len(batch)))
				return nil
			}))
		})
		stream, items := client.NewStream[string](c, "q"), slices.Repeat([]client.Item{{Payload: benchmarkPayload}}, 100)
		callsPerSecond(b, 16, func(int) error { return stream.SendItems(ctx, items...) })
		stop()
		require.NoError(b, working.Wait())
		return float64(handled.Load())
	}
	for b.Loop() {
		b.ReportMetric(rate(3)/rate(1), "of-one-broker")
	}
}
