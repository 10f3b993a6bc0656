package archive_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/feature/connector"
	"waggle/feature/connector/s3"
	"waggle/internal/lib/retry"
	"waggle/internal/testkit"
	"waggle/internal/testkit/s3test"
	"waggle/pg/pgtest"
)

// caughtUp holds when every cursor is at the end of its partition.
const caughtUp = `(select sum(committed + 1) from waggle.cursor) = (select sum(count) from waggle.segment)`

var partitions = []string{"plain", "a/b", "..", "é +%20", strings.Repeat("ü", 100)}

// uploadTrap passes one broker's uploads to the store, and lets a test act in the middle of one.
type uploadTrap struct {
	url  string
	next chan func(forward func())
}

func newUploadTrap(t *testing.T, endpoint string) *uploadTrap {
	target, err := url.Parse(endpoint)
	require.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)

	trap := &uploadTrap{next: make(chan func(func()))}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		forward := func() { proxy.ServeHTTP(w, r.WithContext(t.Context())) }
		select {
		case action := <-trap.next:
			action(forward)
		default:
			forward()
		}
	}))
	t.Cleanup(server.Close)

	trap.url = server.URL
	return trap
}

// spring runs action in place of the next upload, and returns once it has begun.
func (u *uploadTrap) spring(t *testing.T, action func(forward func())) {
	select {
	case u.next <- action:
	case <-time.After(2 * time.Minute):
		require.FailNow(t, "the broker uploads nothing")
	}
}

// produce pushes numbered messages until stop is called, which returns how many were stored.
func produce(t *testing.T, c *client.Client) (stop func() int) {
	var stopping atomic.Bool
	var producing sync.WaitGroup
	pushed := 0
	producing.Go(func() {
		for !stopping.Load() && retry.Sleep(t.Context(), 20*time.Millisecond) == nil {
			items := make([]client.Item, 20)
			for i := range items {
				number := strconv.Itoa(pushed + i)
				items[i] = client.Item{
					Queue: "orders", Partition: partitions[i%len(partitions)],
					TransactionID: number, Payload: json.RawMessage(number),
				}
			}
			for t.Context().Err() == nil && !pushAll(t.Context(), c, items) {
				_ = retry.Sleep(t.Context(), 50*time.Millisecond) // the loop checks the context
			}
			pushed += len(items)
		}
	})
	t.Cleanup(producing.Wait)

	return func() int {
		stopping.Store(true)
		producing.Wait()
		return pushed
	}
}

func pushAll(ctx context.Context, c *client.Client, items []client.Item) bool {
	_, err := c.Push(ctx, items)
	return err == nil
}

func TestRealArchiveHoldsEveryMessageOnceThroughKillsAndPauses(t *testing.T) {
	t.Parallel()
	seaweed, database := s3test.StartSeaweed(t), pgtest.New(t, pgtest.Finalized()).URL
	conn := testkit.ConnectTo(t, database)

	// Each broker would choose other ranges and names.
	var brokers testkit.Cluster
	var traps []*uploadTrap
	for i, keys := range []string{"objectBytes: 8KiB", "objectBytes: 20KiB, compression: zstd"} {
		traps = append(traps, newUploadTrap(t, seaweed.URL))
		file := testkit.ConnectorsFile(t,
			"destinations: {archive: {%s, queue: orders, prefix: all, flushSeconds: 0.3, timeoutMs: 300000, %s}}",
			s3test.Keys(traps[i].url), keys)
		brokers = append(brokers, testkit.NewMember(t, fmt.Sprint("archiver", i), database, file, s3test.NoMetadata))
		brokers[i].Restart(t)
	}
	stop := produce(t, testkit.NewClient(t, testkit.StartCluster(t, database, 1)[0].URL))

	for round := range 4 {
		victim, trap := brokers[round%2], traps[round%2]

		// The broker dies between the upload and the acknowledgement.
		killed := make(chan struct{})
		trap.spring(t, func(forward func()) {
			defer close(killed)
			victim.Signal(syscall.SIGSTOP)
			forward()
			victim.Kill()
		})
		<-killed
		victim.Restart(t)

		// And at any other moment.
		testkit.Pause(100*time.Millisecond, time.Second)
		victim.Kill()
		victim.Restart(t)
	}

	// The upload of a paused broker arrives after the other one has gone on in every partition.
	paused, resumed := make(chan struct{}), make(chan struct{})
	traps[0].spring(t, func(forward func()) {
		brokers[0].Signal(syscall.SIGSTOP)
		close(paused)
		select {
		case <-resumed:
		case <-t.Context().Done():
		}
		brokers[0].Signal(syscall.SIGCONT)
		forward()
	})
	<-paused
	testkit.RunSQL(t, conn, `create temporary table at_pause as
		select partition_id, max(base_offset + count) as high from waggle.segment group by partition_id`)
	testkit.AwaitSQL(t, conn, "bool_and(next_offset > high) from waggle.archive join at_pause using (partition_id)")
	close(resumed)
	traps[0].spring(t, func(forward func()) { forward() })

	pushed := stop()
	testkit.AwaitSQL(t, conn, caughtUp)
	objects := seaweed.Objects(t, "all/")
	requireEachOnce(t, objects, pushed)
	t.Logf("%d messages in %d objects", pushed, len(objects))
}

func requireEachOnce(t *testing.T, objects s3test.Objects, pushed int) {
	next, seen := map[string]int64{}, map[int]bool{}
	for _, line := range objects.Lines(t) {
		var message struct {
			Partition string
			Offset    int64
			Data      int
		}
		require.NoError(t, json.Unmarshal([]byte(line), &message))
		require.Equal(t, next[message.Partition], message.Offset, line)
		require.False(t, seen[message.Data], line)
		next[message.Partition]++
		seen[message.Data] = true
	}

	require.Len(t, next, len(partitions))
	require.Equal(t, pushed, len(seen))
}

func TestRealStoreErrorsNameTheirRemedy(t *testing.T) {
	t.Parallel()
	seaweed := s3test.StartSeaweed(t)
	keys := s3test.Keys(seaweed.URL) + ", queue: orders, flushSeconds: 0.05"
	writer := strings.Replace(keys, s3test.AccessKey, s3test.WriterKey, 1)
	file := testkit.ConnectorsFile(t, "destinations: {secret: {%s}, key: {%s}, bucket: {%s}}",
		strings.Replace(keys, s3test.SecretKey, "hunter2", 1),
		strings.Replace(keys, s3test.AccessKey, "hunter2", 1),
		strings.Replace(writer, "bucket: "+s3test.Bucket, "bucket: missing", 1))
	database := pgtest.New(t, pgtest.Finalized()).URL
	broker := testkit.StartCluster(t, database, 1, file, s3test.NoMetadata)[0]
	c := testkit.NewClient(t, broker.URL)
	_, err := c.Push(t.Context(), []client.Item{{Queue: "orders"}})
	require.NoError(t, err)

	t.Log(awaitError(t, c, "secret", "correct secretAccessKey"))
	t.Log(awaitError(t, c, "key", "correct accessKeyId"))
	t.Log(awaitError(t, c, "bucket", "check that the bucket exists")) // SeaweedFS responds with AccessDenied
	require.NotContains(t, broker.Log.String(), "hunter2")
	require.Empty(t, seaweed.Objects(t, ""))
	testkit.AwaitSQL(t, testkit.ConnectTo(t, database), "max(committed) = -1 from waggle.cursor")
}

func TestRealStoreKeepsAnExistingObjectWhenAsked(t *testing.T) {
	t.Parallel()
	seaweed := s3test.StartSeaweed(t)
	bucket, err := s3.Driver.OpenBucket(&connector.Destination{Archive: connector.Archive{
		Endpoint: seaweed.URL, Bucket: s3test.Bucket, AccessKeyID: s3test.WriterKey, SecretAccessKey: s3test.SecretKey,
	}})
	require.NoError(t, err)
	defer bucket.Close()

	for _, object := range []connector.Object{
		{Name: "a", Body: []byte("first"), KeepExisting: true},
		{Name: "a", Body: []byte("second"), KeepExisting: true},
		{Name: "b", Body: []byte("first")},
		{Name: "b", Body: []byte("second")},
	} {
		require.NoError(t, bucket.Put(t.Context(), object))
	}
	require.Equal(t, s3test.Objects{"a": []byte("first"), "b": []byte("second")}, seaweed.Objects(t, ""))
}
