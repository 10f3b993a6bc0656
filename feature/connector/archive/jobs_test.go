package archive_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/s3test"
	"waggle/pg/pgtest"
)

// flakyStore refuses uploads while down is set, as it is at first.
type flakyStore struct {
	*s3test.Fake
	url  string
	down atomic.Bool
}

func newFlakyStore(t *testing.T) *flakyStore {
	s := &flakyStore{Fake: s3test.NewFake(t)}
	s.down.Store(true)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.down.Load() {
			s3test.Refuse(w, http.StatusForbidden, "AccessDenied")
			return
		}
		s.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)

	s.url = server.URL
	return s
}

// payloads returns the archived numbers, in the order of a listing.
func (s *flakyStore) payloads(t *testing.T) (numbers []int) {
	for _, line := range s.Objects().Lines(t) {
		var message struct{ Data int }
		require.NoError(t, json.Unmarshal([]byte(line), &message))
		numbers = append(numbers, message.Data)
	}
	return numbers
}

func why(t *testing.T, url string) string {
	var out strings.Builder
	process := testkit.StartProcess(t, nil, &out, "why", "orders", "--group", "destination:archive", "--url", url)
	require.Zero(t, process.ExitCode(t, time.Minute), process.Log.String())
	return out.String()
}

func pushNumber(t *testing.T, c *client.Client, partition, key string, number int) {
	item := client.Item{Queue: "orders", Partition: partition, Key: key, Payload: json.RawMessage(strconv.Itoa(number))}
	_, err := c.Push(t.Context(), []client.Item{item})
	require.NoError(t, err)
}

func TestRetentionAndIdleCleanupWaitThroughAnOutage(t *testing.T) {
	t.Parallel()
	store, database := newFlakyStore(t), pgtest.New(t, pgtest.Finalized()).URL
	file := testkit.ConnectorsFile(t,
		"destinations: {archive: {%s, queue: orders, flushSeconds: 0.05}}", s3test.Keys(store.url))
	url := testkit.StartCluster(t, database, 1, file, s3test.NoMetadata, "RETENTION_INTERVAL=100ms")[0].URL
	c, conn := testkit.NewClient(t, url), testkit.ConnectTo(t, database)
	testkit.AwaitSQL(t, conn, "count(registered_at) = 1 from waggle.consumer_group")

	// The control queue has no archive. When its partition is gone, the jobs have judged the others too.
	pushNumber(t, c, "a", "", 0)
	pushNumber(t, c, "b", "", 1)
	_, err := c.Push(t.Context(), []client.Item{{Queue: "control"}})
	require.NoError(t, err)
	for queue, messages := range map[string]int{"orders": 2, "control": 1} {
		options := map[string]any{"retentionEnabled": true, "completedRetentionSeconds": 1}
		_, err := c.Configure(t.Context(), client.Configuration{Queue: queue, Options: options})
		require.NoError(t, err)
		testkit.ReceiveMessages(t, c, queue, messages)
	}
	awaitError(t, c, "archive", "AccessDenied")
	testkit.RunSQL(t, conn, `update waggle.segment set created_at = created_at - interval '1 year';
		update waggle.partition set created_at = created_at - interval '1 year'`)

	awaitPartitions := func(want int) {
		testkit.Eventually(t, "idle partitions are removed", func() bool {
			_ = c.Admin().RunJob(t.Context(), "partitions") // it fails until there is a leader
			var left int
			require.NoError(t, conn.QueryRow(t.Context(), "select count(*) from waggle.partition").Scan(&left))
			return left == want
		})
	}
	awaitPartitions(2)
	require.Regexp(t, `1\. archiving: 2 messages: .* is failing: .*AccessDenied`, why(t, url))

	store.down.Store(false)
	awaitPartitions(0)
	require.Equal(t, []int{0, 1}, store.payloads(t))

	pushNumber(t, c, "b", "", 2) // offset 0 again
	testkit.Eventually(t, "the new partition is archived", func() bool { return len(store.Objects()) == 3 })
	require.Equal(t, []int{0, 1, 2}, store.payloads(t))
}

func TestCompactionDuringAPauseIsReported(t *testing.T) {
	t.Parallel()
	store, database := newFlakyStore(t), pgtest.New(t, pgtest.Finalized()).URL
	file := testkit.ConnectorsFile(t,
		"destinations: {archive: {%s, queue: orders, flushSeconds: 3600}}", s3test.Keys(store.url))
	broker := testkit.StartCluster(t, database, 1, file, s3test.NoMetadata)[0]
	c, conn := testkit.NewClient(t, broker.URL), testkit.ConnectTo(t, database)

	for number, key := range []string{"kept", "replaced", "replaced", "replaced"} {
		pushNumber(t, c, "p", key, number)
	}
	testkit.AwaitSQL(t, conn, "count(registered_at) = 1 from waggle.consumer_group")
	require.Contains(t, why(t, broker.URL), "1. archiving: 4 messages: waiting for the s3 destination archive")

	pause := func(paused bool) {
		request := client.ConfigureGroupRequest{Queue: "orders", Group: "destination:archive", Paused: &paused}
		_, err := c.ConfigureGroup(t.Context(), request)
		require.NoError(t, err)
	}
	pause(true)
	store.down.Store(false)
	options := map[string]any{"compaction": true, "compactionDelaySeconds": 0}
	_, err := c.Configure(t.Context(), client.Configuration{Queue: "orders", Options: options})
	require.NoError(t, err)
	testkit.Eventually(t, "the queue is compacted", func() bool {
		_ = c.Admin().RunJob(t.Context(), "compaction") // it fails until there is a leader
		var left int
		require.NoError(t, conn.QueryRow(t.Context(), "select count(body) from waggle.segment").Scan(&left))
		return left == 2
	})

	pause(false)
	broker.Log.Await(t, "WG0841")
	require.Contains(t, broker.Log.String(), `"messages":2,"lastPartition":"p"`)
	require.Equal(t, []int{0, 3}, store.payloads(t))
}

func TestReloadsUnderLoadKeepEveryMessageOnce(t *testing.T) {
	t.Parallel()
	fake, database := s3test.NewFake(t), pgtest.New(t, pgtest.Finalized()).URL
	trap := newUploadTrap(t, fake.URL)
	const format = "destinations: {archive: {%s, queue: orders, flushSeconds: 0.05, objectBytes: %dKiB}}"
	file := testkit.ConnectorsFile(t, format, s3test.Keys(trap.url), 4)
	_, path, _ := strings.Cut(file, "=")
	broker := testkit.StartCluster(t, database, 1, file, s3test.NoMetadata)[0]
	c := testkit.NewClient(t, broker.URL)
	fingerprint := func() string {
		list, err := c.Admin().Connectors(t.Context())
		require.NoError(t, err)
		return list.Fingerprint
	}
	stop := produce(t, c)

	// Each reload interrupts an upload, which then reaches the store after all.
	for size := 5; size < 9; size++ {
		reloaded := make(chan struct{})
		trap.spring(t, func(forward func()) {
			select {
			case <-reloaded:
			case <-t.Context().Done():
			}
			forward()
		})

		before := fingerprint()
		require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, format, s3test.Keys(trap.url), size), 0o600))
		broker.Signal(syscall.SIGHUP)
		testkit.Eventually(t, "the file is reloaded", func() bool { return fingerprint() != before })
		close(reloaded)
	}

	pushed := stop()
	testkit.AwaitSQL(t, testkit.ConnectTo(t, database), caughtUp)
	requireEachOnce(t, fake.Objects(), pushed)
	require.NotContains(t, broker.Log.String(), "WG0841")
}
