package broker

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/codec"
	"waggle/broker/internal/process"
	"waggle/broker/internal/quota"
	"waggle/broker/internal/tail"
	"waggle/broker/wireid"
	"waggle/pg"
	"waggle/pg/schema"
)

// baseFixture has the lowest components of one broker, on which a test builds the component that it is about.
type baseFixture struct {
	// DB is nil after newIdleFixture, and so are Slots and the catalog's ways to read rows.
	DB *pg.DB
	// Tasks ends with the test.
	Tasks *process.Tasks
	// Slots is sized for one lane.
	Slots *process.Slots
	// Clock has no reading yet.
	Clock *process.Clock
	// Activities allows fixtureQueueSlots for each queue.
	Activities *process.Activities
	// Catalog is empty.
	Catalog *catalog.Catalog
	// Segments is empty.
	Segments *tail.Cache
	// Codec has no keys.
	Codec *codec.Codec
}

// fixtureQueueSlots is how many statements may wait for the locks of one queue.
const fixtureQueueSlots = 6

// newBaseFixture connects to a migrated database.
func newBaseFixture(t testing.TB, url string) *baseFixture {
	t.Helper()
	knows := pg.Knows{System: schema.BuildKnows, Record: schema.RecordKnows}
	db, err := pg.Open(context.Background(), pg.Config{URL: url, MaxConns: 2 * fixtureQueueSlots, Knows: knows})
	require.NoError(t, err)
	t.Cleanup(db.Close)
	return assembleFixture(t, db)
}

// newIdleFixture is for tests that need no database.
func newIdleFixture(t testing.TB) *baseFixture { return assembleFixture(t, nil) }

func assembleFixture(t testing.TB, db *pg.DB) *baseFixture {
	ids, err := wireid.NewCodec([]byte("test"))
	require.NoError(t, err)
	log, timing := zap.NewNop(), process.DefaultTiming()

	b := &baseFixture{DB: db, Tasks: process.NewTasks(), Activities: process.NewActivities(fixtureQueueSlots)}
	t.Cleanup(func() {
		b.Tasks.Cancel()
		b.Tasks.Wait()
	})
	if db != nil {
		b.Slots = process.NewSlots(db, b.Tasks, 1, timing)
	}
	b.Clock = process.NewClock(db, b.Tasks, log, timing)
	b.Segments = tail.New(16<<20, db.IsCurrent)
	b.Codec = codec.New(codec.Config{Logger: log, Alarms: &catalog.Alarms{}, Segments: b.Segments})
	b.Catalog = catalog.New(catalog.Config{
		DB: db, IDs: ids, Logger: log, Slots: b.Slots, Activities: b.Activities, Segments: b.Segments,
		Limits: quota.New(pg.TenantCounts{Queues: 1000, Partitions: 1000, Groups: 1000}, db.CountTenant, time.Minute),
	})
	return b
}

// CreatePartition creates a queue and one of its partitions, unless they exist.
func (b *baseFixture) CreatePartition(t testing.TB, key catalog.QueueKey, name string) (*catalog.Queue, *catalog.Partition) {
	t.Helper()
	queues, err := b.Catalog.Ensure(t.Context(), []catalog.QueueKey{key})
	require.NoError(t, err)

	at := catalog.PartitionKey{QueueID: queues[key].ID, Name: name}
	partitions, err := b.Catalog.EnsurePartitions(t.Context(), key.Tenant, []catalog.PartitionKey{at})
	require.NoError(t, err)
	return queues[key], partitions[at]
}
