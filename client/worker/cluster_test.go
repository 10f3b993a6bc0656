package worker_test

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
	"waggle/internal/testkit"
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
	brokers := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 3)
	handled, err := os.OpenFile(t.TempDir()+"/handled", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	require.NoError(t, err)
	defer func() { require.NoError(t, handled.Close()) }()
	startWorker := func() *testkit.Process {
		return testkit.StartProgram(
			t,
			os.Args[0],
			[]string{workerURLs + "=" + strings.Join(brokers.URLs(), " ")},
			handled,
		)
	}
	c, workers := testkit.NewClient(t, brokers.URLs()...), []*testkit.Process{startWorker(), startWorker()}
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
		testkit.Pace(time.Second)
		m.Kill()
		workers[i%2].Kill()
		workers[i%2] = startWorker()
		m.Restart(t)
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
	require.Equal(t, total, len(testkit.FiredMessages(t, c, "q")), "a retry stored a duplicate")
}

func TestStreamKeepsItsOrderWhenTheSpoolingBrokerDies(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	// The second broker has no spool, so it stores at once whatever reaches it.
	brokers := append(
		testkit.StartCluster(t, database, 1, "WAGGLE_SPOOL_DIR="+t.TempDir()),
		testkit.StartCluster(t, database, 1, "WAGGLE_NAME=direct")...,
	)
	var turn atomic.Int64
	balancer := httptest.NewServer(
		&httputil.ReverseProxy{
			Transport: testkit.HTTPClient.Transport,
			ErrorLog:  slog.NewLogLogger(slog.DiscardHandler, 0),
			Rewrite: func(r *httputil.ProxyRequest) {
				r.Out.URL.Scheme, r.Out.URL.Host, _ = strings.Cut(brokers[(turn.Add(1)-1)%2].URL, "://")
			},
		},
	)
	defer balancer.Close()
	s, stream := testkit.Shell{
		T:   t,
		URL: brokers[0].URL,
	}, client.NewStream[int](
		testkit.NewClient(t, balancer.URL),
		"q",
		client.WithKey("k"),
	)
	s.Run(0, "", "spool maintenance on")
	for n := range 6 {
		if n == 3 {
			require.EqualValues(t, 3, brokers[0].Metric(t, "waggle_spool_pending_messages"))
			brokers[0].Kill()
		}
		require.NoError(t, stream.Send(t.Context(), n))
	}
	brokers[0].Restart(t)
	s.Run(0, "", "spool maintenance off")
	s.Run(0, "", "spool replay")
	require.Equal(t, "0\n1\n2\n3\n4\n5\n", s.Stdout("pop q --limit 100 --ack --data-only"))
}

func BenchmarkSDKOnThreeBrokers(b *testing.B) {
	rate := func(brokers int) float64 {
		members := testkit.StartCluster(b, testkit.DurableDatabase(b).URL, brokers)
		c := testkit.NewClient(b, members.URLs()...)
		ctx, stop := context.WithCancel(b.Context())
		var handled atomic.Int64
		var working errgroup.Group
		working.Go(func() error {
			return sdk.Run(
				ctx,
				c,
				sdk.Config{Queue: "q", Batch: 2000},
				sdk.HandleBatch(func(_ context.Context, batch []sdk.Message[string]) error {
					handled.Add(int64(len(batch)))
					return nil
				}),
			)
		})
		stream, items := client.NewStream[string](
			c,
			"q",
		), slices.Repeat(
			[]client.Item{{Payload: testkit.BenchmarkPayload}},
			100,
		)
		testkit.CallsPerSecond(b, 16, func(int) error { return stream.SendItems(ctx, items...) })
		stop()
		require.NoError(b, working.Wait())
		return float64(handled.Load())
	}
	for b.Loop() {
		b.ReportMetric(rate(3)/rate(1), "of-one-broker")
	}
}
