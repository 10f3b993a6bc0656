package sizelimit_test

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/fault"
	"waggle/feature/sizelimit"
	"waggle/feature/sizelimit/store"
	"waggle/internal/domain/queuesize"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

func TestMain(m *testing.M) { testkit.Main(m) }

type options = map[string]any

var tenant = broker.DefaultTenant

func rejectAt(limit int) options {
	return options{"maxBytes": limit, "retentionEnabled": true, "completedRetentionSeconds": 3600}
}

// fixture is a leader that steps when the test says so. Its queue is "q".
type fixture struct {
	*testing.T
	*featuretest.Plane
	service *sizelimit.Service
	fenced  *pg.Fenced
	conn    *pgx.Conn
}

func newFixture(t *testing.T, o options) *fixture {
	t.Parallel()
	f := &fixture{T: t, Plane: featuretest.New(t)}
	f.service, f.conn = sizelimit.New(f.Env), testkit.ConnectTo(t, f.URL)
	f.fenced, _ = f.Lead(t)
	f.configure(o)
	return f
}

func (f *fixture) configure(o options) {
	_, err := f.Env.Broker.Configure(f.Context(), broker.ConfigureRequest{Tenant: tenant, Queue: "q", Options: o})
	require.NoError(f, err)
}

func (f *fixture) step() {
	testkit.Eventually(f, "the leader has caught up", func() bool {
		wait, err := f.service.Step(f.Context(), f.fenced)
		return err == nil && wait > 0
	})
}

// push stores the payloads as one segment.
func (f *fixture) push(partition int, payloads ...string) broker.PushResult {
	var items []broker.PushItem
	for _, p := range payloads {
		items = append(items, broker.PushItem{Queue: "q", Partition: fmt.Sprint(partition), Payload: []byte(p)})
	}
	return f.Env.Broker.Push(f.Context(), tenant, "", items)[0]
}

func (f *fixture) pop(r broker.PopRequest) *broker.PopAnswer {
	r.Tenant, r.Queue, r.SubscriptionMode, r.Partitions = tenant, "q", "all", 1
	answer, err := f.Env.Broker.Pop(f.Context(), r)
	require.NoError(f, err)
	require.NotNil(f, answer)
	return answer
}

func (f *fixture) size() *queuesize.Report {
	reports, err := f.Env.DB.QueueSizes(f.Context(), pg.SizeQuery{
		Only: &pg.QueueName{Tenant: tenant, Name: "q"}, Limit: 9, Growth: queuesize.All, Holders: queuesize.All,
	})
	require.NoError(f, err)
	require.Len(f, reports, 1)
	return reports[0]
}

func TestAFullQueueRefusesOnEveryBrokerUntilItHasRoom(t *testing.T) {
	f := newFixture(t, rejectAt(100))
	peer := featuretest.Open(t, f.URL, nil).Env.Broker
	push := func(tenant uuid.UUID, id string) broker.PushResult {
		item := broker.PushItem{Queue: "q", Partition: "0", Payload: []byte("1")}
		item.TransactionID, item.HasTransactionID = id, true
		return peer.Push(t.Context(), tenant, "", []broker.PushItem{item})[0]
	}
	require.Equal(t, broker.Queued, push(tenant, "a").Status)

	f.step()
	require.Equal(t, fault.QueueFull, push(tenant, "b").Cause.Reason)
	require.Equal(t, broker.Duplicate, push(tenant, "a").Status)
	peer = featuretest.Open(t, f.URL, nil).Env.Broker
	require.Equal(t, broker.Duplicate, push(tenant, "a").Status, "on a broker that is new to the partition")
	require.Equal(t, broker.Queued, push(uuid.New(), "b").Status)
	require.True(t, f.size().Full)

	require.Len(t, f.Consume(t, tenant, "q"), 1)
	testkit.RunSQL(t, f.conn, `update waggle.segment set created_at = created_at - interval '2 hours'`)
	_, err := f.fenced.Retention().Run(t.Context())
	require.NoError(t, err)
	f.step()
	testkit.Eventually(t, "the peer accepts", func() bool { return push(tenant, "b").Status == broker.Queued })

	replace := broker.ConfigureRequest{Tenant: tenant, Queue: "q", Replace: true}
	replaced, err := peer.Configure(t.Context(), replace)
	require.NoError(t, err)
	require.Contains(t, replaced.Warnings[0], "maxBytes=100B")
}

func TestOutdatedDecisionsChangeNothing(t *testing.T) {
	f := newFixture(t, rejectAt(1000))
	f.push(0, "1")
	f.step()
	f.configure(rejectAt(1))
	mark, _, err := store.Due(t.Context(), f.Env.DB, nil)
	require.NoError(t, err)
	require.Len(t, mark, 1)

	f.configure(options{"whenFull": "dropOldest"})
	require.NoError(t, store.Mark(t.Context(), f.fenced, mark))
	require.Zero(t, f.size().Policy.FullAt)

	prefixes, err := store.Oldest(t.Context(), f.Env.DB, mark[0])
	require.NoError(t, err)
	_, _, err = f.fenced.DropPrefixes(t.Context(), mark[0].Queue, prefixes)
	require.NoError(t, err)

	_, err = f.service.Step(t.Context(), f.Env.DB.Fenced(pg.Reign{}))
	require.ErrorAs(t, err, new(*pg.FencedError))

	testkit.RunSQL(t, f.conn, `insert into waggle.job (name, enabled) values ('retention', false)`)
	f.step()
	require.Len(t, f.Consume(t, tenant, "q"), 1)
}

func TestDropOldestKeepsTheNewestOfAllPartitions(t *testing.T) {
	f := newFixture(t, options{"maxBytes": "1GiB", "whenFull": "dropOldest"})
	var pushed []string
	for i := 100; i < 160; i++ {
		pushed = append(pushed, fmt.Sprint(i))
		f.push(i*i%37, fmt.Sprint(i))
	}
	f.step()

	limit := f.size().StoredBytes/6 + 5
	f.configure(options{"maxBytes": limit})
	f.step()
	f.step()
	require.LessOrEqual(t, f.size().StoredBytes, limit)
	require.ElementsMatch(t, pushed[50:], f.Consume(t, tenant, "q"))
}

func TestOneReadFindsTheOldestOfABusyPartitionAmongQuietOnes(t *testing.T) {
	f := newFixture(t, options{"maxBytes": "1GiB", "whenFull": "dropOldest"})
	testkit.RunSQL(t, f.conn, `with p as (insert into waggle.partition (queue_id, name)
			select id, generate_series(0, 1100) from waggle.queue returning id, name)
		insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		select id, n, clock_timestamp(), 1, 1, '', 'x'
		from p, generate_series(0, case name when '0' then 900 else 0 end) n order by n`)
	f.step()
	f.configure(options{"maxBytes": 1})
	_, drop, err := store.Due(t.Context(), f.Env.DB, nil)
	require.NoError(t, err)

	prefixes, err := store.Oldest(t.Context(), f.Env.DB, drop[0])
	require.NoError(t, err)
	var messages int64
	for _, p := range prefixes {
		messages += p.Below
	}
	require.EqualValues(t, 2001, messages)
}

func TestDropOldestCountsUnconsumedMessagesAndKeyGroupsGoOn(t *testing.T) {
	f := newFixture(t, options{"maxBytes": 250, "whenFull": "dropOldest"})
	f.push(0, "1", "2", "3", "4", "5")
	f.pop(broker.PopRequest{Group: "g", Delivery: broker.PerKey, Batch: 2, AutoAck: true})
	f.pop(broker.PopRequest{Group: "g", Delivery: broker.PerKey, Batch: 1})
	f.push(0, "6")
	f.step()

	families, err := f.Env.Registerer.(prometheus.Gatherer).Gather()
	require.NoError(t, err)
	counters := map[string]float64{}
	for _, family := range families {
		counters[family.GetName()] = family.Metric[0].GetCounter().GetValue()
	}
	require.EqualValues(t, 3, counters["waggle_queue_dropped_messages_total"])

	next := f.pop(broker.PopRequest{Group: "g", Delivery: broker.PerKey, Batch: 9, Wait: true, Timeout: time.Minute})
	require.Len(t, next.Parts[0].Messages, 1)
	require.Equal(t, "6", string(next.Parts[0].Messages[0].Payload))
}

func TestHoldersAndGrowth(t *testing.T) {
	f := newFixture(t, rejectAt(1e9))
	f.push(0, "1", "2", "3", "4")
	f.step()
	require.True(t, f.size().NoGroups)

	for group, batch := range map[string]int{"done": 4, "slow": 2, "": 1} {
		f.pop(broker.PopRequest{Group: group, Batch: batch, AutoAck: true})
	}
	holders := func() (names []string) {
		for _, h := range f.size().Holders {
			names = append(names, fmt.Sprint(h.Group, " ", h.Messages))
		}
		return names
	}
	require.Equal(t, []string{broker.QueueMode + " 3"}, holders())
	testkit.RunSQL(t, f.conn, `update waggle.segment set created_at = created_at - interval '2 hours'`)
	require.ElementsMatch(t, []string{broker.QueueMode + " 3", "slow 2"}, holders())
	require.Zero(t, f.size().GrowthBytesPerDay)

	f.configure(options{"maxBytes": 0, "retentionEnabled": false})
	require.Empty(t, holders())
	testkit.RunSQL(t, f.conn, `update waggle.queue set created_at = now() - interval '9 days'`)
	testkit.RunSQL(t, f.conn, `insert into waggle.queue_metric (minutes, bucket, queue_id, broker, push_messages)
		select minutes, date_trunc('hour', now()) - make_interval(hours => ago), id, 'b', 1
		from waggle.queue, (values (60, 30), (60, 5), (1, 5), (1, 1)) v (minutes, ago)`)
	require.Equal(t, f.size().StoredBytes/2, f.size().GrowthBytesPerDay)
}

func TestTheEstimateIsNearTheSizeOfTheTable(t *testing.T) {
	f := newFixture(t, rejectAt(1e9))
	for _, shape := range []struct{ bytes, batch, rows int }{
		{20, 1, 8000},
		{200, 1, 6000},
		{1000, 1, 2000},
		{2500, 1, 1000},
		{20, 500, 160},
		{200, 20, 800},
		{100_000, 1, 40},
	} {
		testkit.RunSQL(t, f.conn, `truncate waggle.segment, waggle.partition_stat, waggle.queue_stat`)
		payloads := make([]string, shape.batch)
		for i := range payloads {
			noise := make([]byte, shape.bytes*3/4)
			_, _ = rand.Read(noise)
			payloads[i] = `"` + base64.StdEncoding.EncodeToString(noise) + `"`
		}
		for partition := range 4 {
			f.push(shape.rows+partition, payloads...)
		}
		testkit.RunSQL(t, f.conn, `insert into waggle.segment
			select partition_id, n * count, clock_timestamp(), count, size, format, ids, body
			from generate_series(1, $1::int) n, waggle.segment order by n`, shape.rows/4-1)
		f.step()

		const tableSize = `select pg_total_relation_size('waggle.segment')`
		var actual int64
		require.NoError(t, f.conn.QueryRow(t.Context(), tableSize).Scan(&actual))
		estimate := f.size().StoredBytes
		t.Logf("%+v: %.0f%% of %d bytes", shape, 100*float64(estimate)/float64(actual), actual)
		require.InEpsilon(t, actual, estimate, 0.3)
	}
}
