package commit

import (
	"fmt"
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/dedup"
	"waggle/broker/segment"
	"waggle/internal/testkit/longtest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

// checked is what the lane says of the next push to the partition.
func (tb *writers) checked(b *Service, queue, partition string) *windowCheck {
	tb.t.Helper()
	items := []PushItem{{
		Queue: queue, Partition: partition, TransactionID: "new", HasTransactionID: true, Payload: []byte("1"),
	}}
	var groups []*Batch
	for _, named := range groupItems(items, make([]PushResult, 1), "") {
		groups = append(groups, b.resolveGroups(tb.t.Context(), contract.DefaultTenant, []*namedGroup{named})...)
	}
	require.Len(tb.t, groups, 1)
	require.NoError(tb.t, b.checkWindows(tb.t.Context(), groups))
	return groups[0].check
}

// What bundles append is compared with from memory from then on: the cost of a bundle does not grow with what bundles
// before it have stored.
func TestLanesHearWhatBundlesHaveStored(t *testing.T) {
	t.Parallel()
	tb := newWriters(t, 2)
	a, b := tb.services[0], tb.services[1]
	require.Zero(t, tb.checked(a, "q", "p").known)
	transact := func(by *Service, n int) {
		item := PushItem{
			Queue: "q", Partition: "p", TransactionID: fmt.Sprint(n), HasTransactionID: true, Payload: []byte("1"),
		}
		ctx := pg.InHistory(t.Context(), by.db.CurrentHistory())
		pushes := by.ItemPushes(contract.DefaultTenant, "", []PushItem{item}, make([]PushResult, 1), TxOptions{})
		require.NoError(t, pushes.Prepare(ctx))
		appends, err := pushes.Appends()
		require.NoError(t, err)
		work := &pg.Bundle{History: pg.HistoryOf(ctx), Appends: appends, Decide: pushes.Check}
		require.NoError(t, by.db.Bundle(ctx, work))
		pushes.Publish()
	}
	for n := range 5 {
		transact(a, n)
		require.Equal(t, int64(n+1), tb.checked(a, "q", "p").known)
	}
	// What another broker has stored is learned with the next append.
	transact(b, 5)
	tb.push(b, "q", "p", 6, 9)
	require.Equal(t, int64(5), tb.checked(a, "q", "p").known)
	transact(a, 9)
	require.Equal(t, int64(10), tb.checked(a, "q", "p").known)
}

func TestLanesHearOnlyWhatFollowsOnWhatTheyKnow(t *testing.T) {
	t.Parallel()
	tb := newWriters(t, 1)
	b := tb.services[0]
	check := tb.checked(b, "q", "p")
	q := b.catalog.Cached(catalog.QueueKey{Tenant: contract.DefaultTenant, Name: "q"})
	p := b.catalog.CachedPartition(catalog.PartitionKey{QueueID: q.ID, Name: "p"})
	one := make([]byte, segment.HashSize)
	one[0] = 1
	for name, n := range map[string]news{
		"of another history of the database": {p, check.epoch - 1, []dedup.Segment{{Base: 0, Micros: 1, IDs: one}}},
		"behind a gap":                       {p, check.epoch, []dedup.Segment{{Base: 7, Micros: 1, IDs: one}}},
	} {
		b.laneOf(p).tell(n)
		require.Zero(t, tb.checked(b, "q", "p").known, name)
	}
	b.laneOf(p).tell(news{p, check.epoch, []dedup.Segment{
		{Base: 0, Micros: 1, IDs: one}, {Base: 0, Micros: 1, IDs: one}, {Base: 1, Micros: 1, IDs: one},
	}})
	require.Equal(t, int64(2), tb.checked(b, "q", "p").known)
}

// A failover makes windows worthless. What was compared with one before must be compared anew, not stored without a
// look.
func TestAPartWhoseWindowWasForgottenIsComparedAnew(t *testing.T) {
	t.Parallel()
	tb := newWriters(t, 2)
	a, b := tb.services[0], tb.services[1]
	tb.push(a, "q", "p", 0, 1)
	tb.push(b, "q", "p", 1, 2)

	results := make([]PushResult, 1)
	g := a.resolveCached(contract.DefaultTenant, groupItems([]PushItem{item("q", "p", 1)}, results, ""))[0]
	done := make(chan struct{})
	g.done = func() { close(done) }
	lane := a.laneOf(g.partition)
	lane.suspend(g.partition) // as one is that waits for a lock
	p := &part{partition: g.partition}
	p.add(g)
	require.True(t, p.build(lane), "a has not heard of what b stored")
	lane.forget()
	alone := newFlight(lane)
	alone.solo, alone.parts = true, []*part{p}
	alone.assemble()
	lane.deliver(alone)
	<-done
	require.Equal(t, Duplicate, results[0].Status)
	require.Equal(t, `{"n":0}{"n":1}`, tb.stored())
}

// What a look found out must hold until the group is stored, however much is appended meanwhile.
func TestAnIDKnownAtALookIsStillKnownAfterIt(t *testing.T) {
	t.Parallel()
	tb := newWriters(t, 1)
	b := tb.services[0]
	tb.push(b, "q", "p", 0, 1)
	tb.push(b, "q", "p", 1, 2)
	g := b.resolveCached(contract.DefaultTenant,
		groupItems([]PushItem{item("q", "p", 0)}, make([]PushResult, 1), ""))[0]
	lane := tb.services[0].laneOf(g.partition)
	lane.suspend(g.partition)
	w := lane.windowOf(g.partition)
	g.looked(w, w.Head) // for another id that came with it
	w.Condense(0)
	p := &part{partition: g.partition}
	p.add(g)
	require.Nil(t, p.needs(lane))
	require.False(t, p.build(lane), "it is stored already")
}

// A broker that has just started knows as much of a busy partition as one that has seen it all: else it would search
// millions of ids for each new one.
func TestALongWindowIsReadWhole(t *testing.T) {
	t.Parallel()
	const segments = 2200
	tb := newWriters(t, 2)
	a, b := tb.services[0], tb.services[1]
	tb.push(a, "q", "p", 0, 1)
	_, err := a.db.Pool().Exec(t.Context(), `
		insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids, body)
		select s.partition_id, 1 + n * 1024, clock_timestamp(), 1024, s.size, s.format, decode(repeat(md5(n::text),
			1024), 'hex'), null
		from waggle.segment s, generate_series(0, $1 - 1) n`, segments)
	require.NoError(t, err)
	looks := func() float64 { return testutil.ToFloat64(b.metrics.idProbes) }
	var items []PushItem
	for n := range 100 {
		items = append(items, item("q", "p", n))
	}
	results := b.Push(t.Context(), contract.DefaultTenant, "", items)
	require.Equal(t, Duplicate, results[0].Status)
	for _, r := range results[1:] {
		require.Equal(t, Queued, r.Status)
	}
	require.LessOrEqual(t, looks(), 2.0, "the one that is there, and by bad luck another")
	require.Less(t, b.lanes[0].bytes.Load()+b.lanes[1].bytes.Load(), int64(segments*1024*6))
}

func TestWindowsCatchUpTogether(t *testing.T) {
	t.Parallel()
	tb := newWriters(t, 2)
	a, b := tb.services[0], tb.services[1]
	const partitions = 3
	for p := range partitions {
		tb.push(b, "q", strconv.Itoa(p), 0, 1)
	}
	for p, segments := range [partitions]int{0, 2, 3 * firstPage} {
		for n := range segments {
			tb.push(a, "q", strconv.Itoa(p), 1+n, 2+n)
		}
	}
	for _, l := range b.lanes {
		l.mu.Lock()
		for p := range l.warm {
			stateOf(p).window.Used = stateOf(p).window.Used.Add(-2 * DefaultTiming().CatchUpAfter)
		}
		l.mu.Unlock()
	}
	var items []PushItem
	for p := range partitions {
		items = append(items, item("q", strconv.Itoa(p), 0), item("q", strconv.Itoa(p), 2))
	}
	var status []PushStatus
	for _, r := range b.Push(t.Context(), contract.DefaultTenant, "", items) {
		status = append(status, r.Status)
	}
	require.Equal(t, []PushStatus{Duplicate, Queued, Duplicate, Duplicate, Duplicate, Duplicate}, status)
}

// A producer that begins anew where it was an hour ago repeats thousands of messages that are known by filters only.
func TestManyOldMessagesAreRepeated(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	tb := newWriters(t, 2)
	a, b := tb.services[0], tb.services[1]
	var items []PushItem
	for n := range 2000 {
		items = append(items, item("q", "p", n))
	}
	first := a.Push(t.Context(), contract.DefaultTenant, "", items)
	_, err := a.db.Pool().Exec(t.Context(), `
		insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids, body)
		select s.partition_id, 2000 + n, clock_timestamp(), 1, s.size, s.format, decode(md5(n::text), 'hex'), null
		from waggle.segment s, generate_series(0, 299999) n where s.base_offset = 0`)
	require.NoError(t, err)
	for _, some := range [][]PushItem{items[:fewIDs], items} {
		for i, r := range b.Push(t.Context(), contract.DefaultTenant, "", some) {
			require.Equal(t, Duplicate, r.Status)
			require.Equal(t, first[i].MessageID, r.MessageID)
		}
	}
}

func TestWindowsThatDoNotFitAreReadAgain(t *testing.T) {
	t.Parallel()
	tb := newWriters(t, 1, func(c *Config) { c.Lanes, c.DedupBytes = 1, 100_000 })
	b := tb.services[0]
	for round := range 2 {
		for p := range 4 {
			tb.push(b, "q", fmt.Sprint(p), round*2000, (round+1)*2000)
		}
	}
	require.Positive(t, testutil.ToFloat64(b.metrics.evicted))
	require.Less(t, b.lanes[0].bytes.Load(), int64(200_000))
	require.Equal(t, Duplicate, b.Push(t.Context(), contract.DefaultTenant, "",
		[]PushItem{item("q", "0", 0)})[0].Status)
}

// Else ids would leave the window early.
func TestASlowReadPutsTheClockBackNotAhead(t *testing.T) {
	t.Parallel()
	tb := newWriters(t, 0)
	proxy := pgtest.NewProxy(t, tb.database.URL)
	b := tb.addAt(proxy.URL())
	tb.push(b, "q", "p", 0, 1)
	q := b.catalog.Cached(catalog.QueueKey{Tenant: contract.DefaultTenant, Name: "q"})
	p := &part{partition: b.catalog.CachedPartition(catalog.PartitionKey{QueueID: q.ID, Name: "p"}), queue: q}
	proxy.Delay(100 * time.Millisecond)
	pages, err := b.lanes[0].readPages(t.Context(), []*loading{{need: &lookup{part: p}, below: math.MaxInt64}},
		firstPage)
	require.NoError(t, err)
	require.Len(t, pages[0], 1)
	require.LessOrEqual(t, b.clock.Micros(), time.Now().UnixMicro())
}

// While a flush reads what others have written, it holds the partition.
func TestRecordsWithoutIDsAreComparedWithLittle(t *testing.T) {
	t.Parallel()
	w := &dedup.Window{Used: time.Now()}
	require.True(t, DefaultTiming().needsComparison(w, false))
	w.Used = w.Used.Add(-DefaultTiming().CatchUpAfter)
	require.False(t, DefaultTiming().needsComparison(w, false))
	require.True(t, DefaultTiming().needsComparison(w, true), "it has just caught up")
	w = nil
	require.False(t, DefaultTiming().needsComparison(w, true))
}
