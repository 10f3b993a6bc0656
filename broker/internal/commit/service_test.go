package commit

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/fixture"
	"waggle/broker/internal/process"
	"waggle/broker/segment"
	"waggle/pg"
	"waggle/pg/pgtest"
)

// writers are the services of several brokers on one database, without consumers.
type writers struct {
	t        *testing.T
	database *pgtest.Database
	services []*Service
}

func newWriters(t *testing.T, count int, change ...func(*Config)) *writers {
	tb := &writers{t: t, database: pgtest.New(t)}
	for range count {
		tb.addAt(tb.database.URL, change...)
	}
	return tb
}

func (tb *writers) addAt(url string, change ...func(*Config)) *Service {
	base := fixture.New(tb.t, url)
	config := Config{
		DB: base.DB, Logger: zap.NewNop(), Hints: contract.NoHints{}, Tasks: base.Tasks, Slots: base.Slots,
		Clock:      base.Clock,
		Activities: base.Activities, Catalog: base.Catalog, Segments: base.Segments, Codec: base.Codec,
		Dispatcher: noConsumers{newest: -1}, Timing: DefaultTiming(),
		Lanes: 2, DedupBytes: 256 << 20, PushBytes: 256 << 20,
	}
	config.Timing.EvictInterval = time.Hour
	for _, apply := range change {
		apply(&config)
	}

	svc := New(config)
	tb.t.Cleanup(svc.Stop)
	tb.services = append(tb.services, svc)
	return svc
}

// push requires the items with those numbers to be queued.
func (tb *writers) push(svc *Service, queue, partition string, from, to int) []PushResult {
	tb.t.Helper()
	var items []PushItem
	for n := from; n < to; n++ {
		items = append(items, item(queue, partition, n))
	}

	results := svc.Push(tb.t.Context(), contract.DefaultTenant, "", items)
	for _, result := range results {
		require.Equal(tb.t, Queued, result.Status)
	}
	return results
}

// stored joins the payloads of the database's only partition.
func (tb *writers) stored() string {
	const read = "select format, count, body from waggle.segment order by base_offset"
	rows, err := tb.services[0].db.Pool().Query(tb.t.Context(), read)
	require.NoError(tb.t, err)

	var joined []byte
	var row pg.Segment
	_, err = pgx.ForEachRow(rows, []any{&row.Format, &row.Count, &row.Body}, func() error {
		decoded, err := segment.Decode(row.Format, row.Count, row.Body)
		require.NoError(tb.t, err)
		for i := range decoded.Len() {
			joined = append(joined, decoded.Record(i).Payload...)
		}
		return nil
	})
	require.NoError(tb.t, err)
	return string(joined)
}

func item(queue, partition string, i int) PushItem {
	return PushItem{
		Queue: queue, Partition: partition, Payload: fmt.Appendf(nil, `{"n":%d}`, i),
		TransactionID: fmt.Sprintf("txn-%d", i), HasTransactionID: true,
	}
}

// noConsumers is a dispatcher that makes no claims.
type noConsumers struct {
	Dispatcher
	newest int64
}

func (noConsumers) ClaimsForAppend(*catalog.Queue, *catalog.Partition, int) []Claim { return nil }

func (noConsumers) ClaimsForAcks([]*Ack, int) []Claim { return nil }

func (noConsumers) DropAbandoned([]Claim) []Claim { return nil }

func (noConsumers) MayAttachClaims(*catalog.Queue) bool { return false }

func (noConsumers) Appended(*catalog.Queue, *catalog.Partition, int64, int64, []int64) []int64 {
	return nil
}

func (d noConsumers) NewestOffset(*catalog.Partition, time.Duration) int64 { return d.newest }

func TestOnlyAFewMissedIDsAreReadUnderTheLock(t *testing.T) {
	t.Parallel()
	for newest, near := range map[int64]bool{-1: false, 3: false, 4: true, 4 + fewMissed: true, 5 + fewMissed: false} {
		l := newLane(&Service{dispatcher: noConsumers{newest: newest}, timing: DefaultTiming()}, 0)
		require.Equal(t, near, l.nearHead(nil, 5), newest)
	}
}

func TestTracingIsFreeWhenItIsOff(t *testing.T) {
	f, p := &flight{}, &part{}
	require.Zero(t, testing.AllocsPerRun(1000, func() { traceFlush(t.Context(), f, p) }))
}

func BenchmarkTracingOff(b *testing.B) {
	f, p := &flight{}, &part{}
	b.ReportAllocs()
	for b.Loop() {
		traceFlush(b.Context(), f, p)
	}
}

// traceFlush makes the tracing calls of a push and its flush, without a tracer.
func traceFlush(ctx context.Context, f *flight, p *part) {
	off := process.NewSpans(nil)
	off.Of(ctx)
	off.EndFlush(f.startSpan(ctx, off), nil)
	p.tracePushes(off, 0)
}

func TestAFewSlowFlushesDoNotCountAsDistance(t *testing.T) {
	t.Parallel()
	l := newLane(&Service{timing: DefaultTiming()}, 0)
	isDistant := func() bool { return time.Duration(l.quickest.Load()) >= l.svc.timing.OverlapAbove }
	for range 16 {
		require.False(t, isDistant())
		l.noteDuration(time.Hour)
	}
	require.True(t, isDistant())

	l.noteDuration(time.Microsecond)
	require.False(t, isDistant())
}
