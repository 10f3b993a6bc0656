package directwrite

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/tiering"
	"waggle/internal/storage/objectread"
	"waggle/internal/storage/objectstore"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/memstore"
	"waggle/internal/testkit/tiered"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

const (
	memory = 32 << 20

	uploaded = "select coalesce(sum(count), 0) from waggle.segment where object_id is not null"
	inline   = "select coalesce(sum(count), 0) from waggle.segment where object_id is null"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// fixture is a broker with the direct queue q. Its uploader has no timeouts and no background work.
type fixture struct {
	*Uploader
	t     *testing.T
	plane *featuretest.Plane
	conn  *pgx.Conn
	store *memstore.Store
}

func newFixture(t *testing.T) *fixture {
	inMemory := memstore.New()
	f := newFixtureOn(t, inMemory)
	f.store = inMemory
	return f
}

// newFixtureOn leaves the field store nil.
func newFixtureOn(t *testing.T, bucket objectstore.Store) *fixture {
	t.Parallel()
	url := pgtest.New(t, pgtest.Finalized()).URL
	f := &fixture{t: t, conn: testkit.ConnectTo(t, url)}
	f.plane = featuretest.Open(t, url, featuretest.Keyring(t), func(c *broker.Config) {
		c.Objects = objectread.New(objectread.Config{Store: bucket, MemoryBytes: memory})
		t.Cleanup(c.Objects.Close)
		f.Uploader = New(feature.Env{DB: c.DB, Logger: c.Logger}, c.Objects)
		c.Uploads = f.Uploader
		c.Lanes = 1
	})
	f.timing = timing{memory: time.Hour, upload: time.Hour, stall: time.Hour, confirm: time.Hour}

	_, err := f.db.EnsureInstallation(t.Context())
	require.NoError(t, err)
	for _, index := range schema.Indexes() {
		if index.Name == "segment_object" {
			f.exec(strings.Replace(index.SQL, "concurrently", "", 1))
		}
	}
	f.plane.Configure(t, "q", map[string]any{"storage": "direct"})
	return f
}

// peer starts a broker that has nothing cached and never uploads.
func (f *fixture) peer() *featuretest.Plane {
	reader := tiered.NewReader(f.t, f.store)
	return featuretest.Open(f.t, f.plane.URL, f.plane.Env.Keys, func(c *broker.Config) { c.Objects = reader })
}

func (f *fixture) exec(statement string) {
	_, err := f.conn.Exec(f.t.Context(), statement)
	require.NoError(f.t, err)
}

func (f *fixture) number(query string) (n int) {
	require.NoError(f.t, f.conn.QueryRow(f.t.Context(), query).Scan(&n))
	return n
}

// items returns messages of about 10 kB.
func items(count int) []broker.PushItem {
	all := make([]broker.PushItem, count)
	noise := make([]byte, 5000)
	for i := range all {
		_, _ = rand.Read(noise)
		all[i] = broker.PushItem{
			Queue: "q", Partition: "p", Payload: fmt.Appendf(nil, `"%x"`, noise),
			TransactionID: rand.Text(), HasTransactionID: true,
		}
	}
	return all
}

func payloads(batches ...[]broker.PushItem) (all []string) {
	for _, batch := range batches {
		for _, item := range batch {
			all = append(all, string(item.Payload))
		}
	}
	return all
}

// push returns the number of queued items, or -1 if one has failed.
func push(to *featuretest.Plane, batch []broker.PushItem) (queued int) {
	for _, result := range to.Env.Broker.Push(context.Background(), broker.DefaultTenant, "", batch) {
		if result.Status == broker.Failed {
			return -1
		}
		if result.Status == broker.Queued {
			queued++
		}
	}
	return queued
}

func (f *fixture) start(batch []broker.PushItem) <-chan int {
	result := make(chan int, 1)
	go func() { result <- push(f.plane, batch) }()
	return result
}

func isData(name string) bool {
	return !strings.Contains(name, "/beacons/") && !strings.HasPrefix(name, objectstore.CheckFolder)
}

// hold starts a push and stops its upload. finish lets it go on, and returns the result of push.
func (f *fixture) hold(batch []broker.PushItem) (finish func() int) {
	reached, released := make(chan struct{}), make(chan struct{})
	f.store.SetHook(func(ctx context.Context, operation, name string) error {
		if operation != "put" || !isData(name) {
			return nil
		}
		f.store.SetHook(nil)
		close(reached)
		select {
		case <-released:
		case <-ctx.Done():
		}
		return ctx.Err()
	})

	result := f.start(batch)
	select {
	case <-reached:
	case <-result:
		f.t.Fatal("the push was not uploaded")
	}
	return func() int {
		require.Empty(f.t, result, "acknowledged before the upload")
		close(released)
		return <-result
	}
}

func (f *fixture) requireLog(batches ...[]broker.PushItem) {
	f.t.Helper()
	got := f.peer().Consume(f.t, broker.DefaultTenant, "q")
	want := payloads(batches...)
	require.Equal(f.t, len(want), len(got))
	for i := range want {
		require.True(f.t, want[i] == got[i], "message %d differs", i)
	}
}

// mark returns the number of objects that await deletion after a sweep.
func (f *fixture) mark() int {
	fenced, resign := f.plane.Lead(f.t)
	defer resign()
	service := tiering.New(feature.Env{DB: f.db, Logger: f.logger}, tiered.NewReader(f.t, f.store))
	_, _, err := service.Sweeper(fenced).Run(f.t.Context())
	require.NoError(f.t, err)
	return f.number("select count(*) from waggle.object where delete_after is not null")
}
