package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/connector"
	"waggle/feature/connector/archive/store"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/s3test"
)

const (
	testQueue = "orders"
	testGroup = broker.DestinationGroup + "archive"
)

var errStore = errors.New("the store is down")

// putFunc is a connector.Bucket.
type putFunc func(context.Context, connector.Object) error

func (f putFunc) Put(ctx context.Context, o connector.Object) error { return f(ctx, o) }
func (putFunc) Close()                                              {}

// bundle is a database and a bucket, on which a test runs archivers one pass at a time.
type bundle struct {
	t   *testing.T
	env feature.Env
	// pushed counts the messages. The payload of each is its number.
	pushed int

	mu      sync.Mutex // guards what follows
	stored  s3test.Objects
	problem error
}

func newBundle(t *testing.T) *bundle {
	t.Parallel()
	return &bundle{t: t, env: featuretest.New(t).Env, stored: s3test.Objects{}}
}

// put is a store that works.
func (b *bundle) put(_ context.Context, o connector.Object) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !o.KeepExisting || b.stored[o.Name] == nil {
		b.stored[o.Name] = bytes.Clone(o.Body)
	}
	return nil
}

// putAndFail is a store whose response is lost.
func (b *bundle) putAndFail(ctx context.Context, o connector.Object) error {
	return errors.Join(b.put(ctx, o), errStore)
}

// archiver flushes at once, unless a change says otherwise.
func (b *bundle) archiver(put putFunc, changes ...func(*connector.Destination)) *Archiver {
	destination := &connector.Destination{Type: "s3", Queue: testQueue}
	destination.FlushSeconds = 0.000001
	for _, change := range changes {
		change(destination)
	}
	filter, err := broker.CompileFilter(destination.Topics, destination.Filter)
	require.NoError(b.t, err)

	return New(Config{
		Env: b.env, Destination: destination, Group: testGroup, Filter: filter, Bucket: put,
		Concurrency: 4, MaxBytes: 64 << 20,
		AwaitFilter: func(context.Context) error { return nil },
		Archived:    func(int) {},
		Problem: func(err error) {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.problem = err
		},
	})
}

// pass lets all leases and delays expire, and then runs one pass to its end.
func (b *bundle) pass(a *Archiver) {
	b.t.Helper()
	b.exec("update waggle.archive set held_until = '-infinity'")
	a.resumeAt = a.resumeAt.AddDate(-1, 0, 0)

	_, err := a.pass(b.t.Context())
	a.workers.Wait()
	require.NoError(b.t, err)
	require.NoError(b.t, a.clearRecovered(b.t.Context()))
}

// due returns the only partition that is due.
func (b *bundle) due(a *Archiver) (store.Group, store.Partition) {
	b.t.Helper()
	g, err := a.prepareGroup(b.t.Context())
	require.NoError(b.t, err)

	due, _, err := a.scanSeeded(b.t.Context(), g, a.query("", pageSize))
	require.NoError(b.t, err)
	require.Len(b.t, due, 1)
	return g, due[0]
}

// push adds n numbered messages to a partition.
func (b *bundle) push(partition string, n int) {
	b.t.Helper()
	items := make([]broker.PushItem, n)
	for i := range items {
		items[i] = broker.PushItem{Partition: partition, Payload: []byte(strconv.Itoa(b.pushed))}
		b.pushed++
	}
	b.pushItems(items...)
}

func (b *bundle) pushItems(items ...broker.PushItem) {
	b.t.Helper()
	for i := range items {
		items[i].Queue = testQueue
	}
	for _, result := range b.env.Broker.Push(b.t.Context(), broker.DefaultTenant, "", items) {
		require.Zero(b.t, result.Cause)
	}
}

func (b *bundle) exec(statement string, args ...any) {
	b.t.Helper()
	_, err := b.env.DB.Pool().Exec(b.t.Context(), statement, args...)
	require.NoError(b.t, err)
}

func (b *bundle) number(statement string) (n int) {
	b.t.Helper()
	require.NoError(b.t, b.env.DB.Pool().QueryRow(b.t.Context(), statement).Scan(&n))
	return n
}

// expire removes the messages below an offset, as retention does.
func (b *bundle) expire(below int) {
	b.exec(`insert into waggle.log_start select id, $1 from waggle.partition
		on conflict (partition_id) do update set live_offset = excluded.live_offset`, below)
	b.exec("update waggle.segment set body = null where base_offset + count <= $1", below)
}

func (b *bundle) seek(offset int64) {
	_, err := b.env.Broker.Seek(b.t.Context(), broker.SeekRequest{
		Tenant: broker.DefaultTenant, Queue: testQueue, Group: testGroup, Partition: new("p"), Offset: &offset,
	})
	require.NoError(b.t, err)
}

func (b *bundle) objects() s3test.Objects {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.stored)
}

// archived returns the payloads of the archive, read naively.
func (b *bundle) archived() []int {
	numbers := []int{}
	for _, line := range b.objects().Lines(b.t) {
		var message struct{ Data int }
		require.NoError(b.t, json.Unmarshal([]byte(line), &message), line)
		numbers = append(numbers, message.Data)
	}
	return numbers
}

// requireAll checks that the archive holds every message once, in order.
func (b *bundle) requireAll() {
	b.t.Helper()
	require.Equal(b.t, numbersFrom(0, b.pushed), b.archived())
}

func numbersFrom(first, end int) []int {
	numbers := []int{}
	for n := first; n < end; n++ {
		numbers = append(numbers, n)
	}
	return numbers
}
