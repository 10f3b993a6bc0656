package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/pg"
)

// setClock makes what the broker knows of the server's clock wrong: one of the two was set, or the broker's machine was asleep.
func (b *Broker) setClock(off time.Duration) {
	b.clock.Observe(pg.Reading{Server: time.Now().Add(off), At: time.Now()})
}

func TestEveryTransactionReadsTheServersClock(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.push(b, "q", "p", 0, 1)
	n := 0
	for name, transact := range map[string]func(){
		"push": func() { tb.push(b, "q", "p", n, n+1) },
		"pop":  func() { tb.pop(b, fromStart("q", "g")) },
		"transaction": func() {
			push := item("q", "p", n)
			_, err := b.Transact(t.Context(), Transaction{Tenant: DefaultTenant, Operations: []Operation{{Push: &push}}})
			require.NoError(t, err)
		},
	} {
		for _, off := range []time.Duration{-2 * time.Hour, 2 * time.Hour} {
			n++
			b.setClock(off)
			transact()
			require.InDelta(t, time.Now().UnixMicro(), b.clock.Micros(), 60e6, "%s after a step of %v", name, off)
		}
	}
}

func TestDeduplicationOutlivesAStepOfTheClock(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	push := func() PushStatus {
		return b.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", "p", 7)})[0].Status
	}
	b.setClock(2 * time.Hour)
	require.Equal(t, Queued, push())
	require.Equal(t, Duplicate, push(), "it is not two hours old")
	b.setClock(2 * time.Hour)
	tb.push(b, "q", "p", 6, 7)
	require.Equal(t, Duplicate, push(), "nor was it for a moment, between two pushes of others")

	tb.configure(b, "q", map[string]any{"dedupWindowSeconds": 1})
	b.setClock(-2 * time.Hour)
	tb.push(b, "q", "p", 8, 9)
	require.Eventually(t, func() bool { return push() == Queued }, 30*time.Second, 50*time.Millisecond, "it grows older than the window")
}

func TestAStepForwardIsStoredForTheLeader(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b, conn := tb.brokers[0], tb.connect()
	b.setClock(-time.Hour)
	tb.push(b, "q", "p", 0, 1)
	tb.await("the time is stored", func() bool {
		return tb.count(conn, "select count(*) from waggle.setting where name = 'clock:shown'") == 1
	})
}

func TestAPollDoesNotReadEverySegmentOfTheFuture(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b, conn := tb.brokers[0], tb.connect()
	tb.push(b, "q", "p", 0, 1)
	queue := tb.count(conn, "select id from waggle.queue")

	// A real log ends with its highest offset. Here a scan of all segments would find a higher one.
	_, err := conn.Exec(t.Context(), `
		insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids)
		select p.id, n, now() + interval '8 hours', case when n = 1 then 50000 else 1 end, 1, ''
		from waggle.partition p, generate_series(1, 10000) n`)
	require.NoError(t, err)

	found, err := b.db.Recheck(t.Context(), []int64{queue}, nil, time.Now().Add(time.Minute))
	require.NoError(t, err)
	require.Len(t, found.Written, 1)
	require.EqualValues(t, 10000, found.Written[0].Newest)
}

func TestALongerWindowFindsWhatAShorterOneHadForgotten(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	push := func(n int) PushStatus {
		return b.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", "p", n)})[0].Status
	}
	tb.configure(b, "q", map[string]any{"dedupWindowSeconds": 60})
	require.Equal(t, Queued, push(0))
	b.setClock(5 * time.Minute)
	require.Equal(t, Queued, push(1))
	tb.configure(b, "q", map[string]any{"dedupWindowSeconds": 3600})
	require.Equal(t, Duplicate, push(0))
}
