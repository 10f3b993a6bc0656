package worker_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

const (
	// crashingWorkerURL makes the test binary run crashingWorker.
	crashingWorkerURL = "WAGGLE_TEST_CRASHING_WORKER_URL"
	poison            = 500
	poisonExit        = 42
)

// crashingWorker prints each value that it finishes, and exits on the poison.
func crashingWorker(url string) error {
	c, err := client.New(client.Config{URLs: []string{url}})
	if err != nil {
		return err
	}

	config := worker.Config{Queue: "q", Group: "g", Delivery: worker.PerMessage, Concurrency: 100}
	return worker.Run(context.Background(), c, config, worker.Handle(func(_ context.Context, m message) error {
		if m.Value == poison {
			os.Exit(poisonExit)
		}

		testkit.Pace(5 * time.Millisecond) // so that other handlers are running at the exit
		_, err := fmt.Println(m.Value)
		return err
	}))
}

func numberedItems(n int, keyOf func(int) string) []client.Item {
	items := make([]client.Item, n)
	for i := range items {
		items[i] = client.Item{Queue: "q", Key: keyOf(i), Payload: []byte(strconv.Itoa(i))}
	}
	return items
}

func TestOnlyTheMessageThatCrashesAWorkerIsDeadLettered(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	e := openEngine(t, database)
	c := e.Client()
	_, err := c.Configure(t.Context(), client.Configuration{Queue: "q", Options: map[string]any{"deliveryLimit": 3}})
	require.NoError(t, err)
	_, err = c.Push(t.Context(), numberedItems(1000, func(int) string { return "" }))
	require.NoError(t, err)

	finished := testkit.NewLog()
	start := func(url string) *testkit.Process {
		return testkit.StartProgram(t, os.Args[0], []string{crashingWorkerURL + "=" + url}, finished)
	}
	conn := testkit.ConnectTo(t, database.URL)
	for range 3 {
		server := httptest.NewServer(e.Handler())
		exit := start(server.URL).ExitCode(t, testkit.Timeout)
		server.Close() // waits for the last requests of the process

		require.Equal(t, poisonExit, exit)
		testkit.RunSQL(t, conn, `update waggle.consumer_group set generation = generation + 1;
			update waggle.open_message set due_at = now() - interval '1 second' where leased`)
	}
	survivor := start(e.URL())
	awaitPending(t, c, "q", 0)
	survivor.Kill()

	letters, err := c.DeadLetters(t.Context(), client.DeadLetterQuery{Queue: "q"})
	require.NoError(t, err)
	require.Len(t, letters, 1)
	require.Equal(t, strconv.Itoa(poison), string(letters[0].Data))

	values := strings.Fields(finished.String())
	slices.Sort(values)
	require.Len(t, slices.Compact(values), 999)
}

func TestKeysStayInOrderThroughBrokerKills(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	const keys, total = 100, 30_000
	brokers := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 3)
	c := testkit.NewClient(t, brokers.URLs()...)
	for items := range slices.Chunk(numberedItems(total, func(i int) string { return strconv.Itoa(i % keys) }), 1000) {
		_, err := c.Push(t.Context(), items)
		require.NoError(t, err)
	}

	var mu sync.Mutex // guards what follows
	var next [keys]int
	handled := 0
	handler := worker.Handle(func(_ context.Context, m message) error {
		testkit.Pace(5 * time.Millisecond)
		mu.Lock()
		defer mu.Unlock()

		key, n := m.Value%keys, m.Value/keys
		assert.LessOrEqual(t, n, next[key], "key %d skipped a message", key)
		if n == next[key] {
			next[key]++
			handled++
		}
		return nil
	})
	config := worker.Config{
		Queue: "q", Group: "g", Delivery: worker.PerKey, Lease: 4 * time.Second, Logger: slog.New(slog.DiscardHandler),
	}
	for range 2 {
		runUntilStopped(t, func(ctx context.Context) error { return worker.Run(ctx, c, config, handler) })
	}

	awaitHandled := func(n int) {
		testkit.Eventually(t, "the workers make progress", func() bool {
			mu.Lock()
			defer mu.Unlock()
			return handled >= n
		})
	}
	for i := range 6 {
		awaitHandled((i + 1) * total / 8)
		brokers[i%3].Kill()
		brokers[i%3].Restart(t)
	}
	awaitHandled(total)
	awaitPending(t, c, "q", 0)
}
