package broker

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg"
)

// reign lets a broker lead, as far as jobs can tell.
func (tb *testBundle) reign(b *Broker) *pg.Fenced {
	tb.t.Helper()
	reign := pg.Reign{StartID: uuid.New()}
	require.NoError(tb.t, b.db.Pool().QueryRow(tb.t.Context(), `update waggle.leader set epoch = epoch + 1, start_id = $1, name = 'test', since = clock_timestamp()
		returning epoch, left(pg_walfile_name(pg_current_wal_lsn()), 8)`, reign.StartID).Scan(&reign.Epoch, &reign.Timeline))
	return b.db.Fenced(reign)
}

// Partitions that fall idle are taken away while two brokers push to them and pop from them: nothing is lost, doubled or out of
// order, and a partition that is pushed to again is simply there again.
func TestTakingIdlePartitionsAwayLosesNothing(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	const partitions, rounds = 4, 25
	const partitionsOf = `select count(*) from waggle.partition p join waggle.queue q on q.id = p.queue_id
		where q.name = $1`
	tb := newBundle(t, 2, quiet)
	fenced := tb.reign(tb.brokers[0])

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var cleaning, working sync.WaitGroup
	var taken int64
	cleaning.Go(func() {
		retention, clean := fenced.Retention(), fenced.Partitions()
		for ctx.Err() == nil {
			if _, err := retention.Run(ctx); err != nil && ctx.Err() == nil {
				t.Errorf("retention: %v", err)
			}
			rows, _, err := clean.Clean(ctx, time.Millisecond)
			if err != nil && ctx.Err() == nil {
				t.Errorf("clean: %v", err)
			}
			taken += rows
			if _, _, err := fenced.Purge(ctx); err != nil && ctx.Err() == nil {
				t.Errorf("purge: %v", err)
			}
		}
	})
	for p := range partitions {
		tb.configure(tb.brokers[0], fmt.Sprint("p", p), map[string]any{"retentionEnabled": true, "completedRetentionSeconds": 1, "dedupWindowSeconds": 1})
		working.Go(func() {
			name := fmt.Sprint("p", p)
			pusher, popper := tb.brokers[p%2], tb.brokers[(p+1)%2]
			req := fromStart(name, "g")
			req.Wait, req.Timeout = true, longWait
			for n := range rounds {
				results := pusher.Push(t.Context(), DefaultTenant, "", []PushItem{item(name, "p", n)})
				if results[0].Status != Queued {
					t.Errorf("%s: push %d: %+v", name, n, results[0])
					return
				}
				answer, err := popper.Pop(t.Context(), req)
				if err != nil || answer == nil {
					t.Errorf("%s: message %d did not come: %v", name, n, err)
					return
				}
				if got := payloads(answer); len(got) != 1 || got[0] != fmt.Sprintf(`{"n":%d}`, n) {
					t.Errorf("%s: got %v instead of message %d", name, got, n)
					return
				}
				for _, r := range popper.Ack(t.Context(), DefaultTenant, "g", acksOf(answer, AckCompleted)) {
					if !r.Success {
						t.Errorf("%s: ack %d: %+v", name, n, r)
					}
				}
				switch n % 10 {
				case 4: // retention takes a second, so the next push races with the removal
					testkit.Pace(1200 * time.Millisecond)
				case 9:
					tb.await("the partition's removal", func() bool { return tb.number(partitionsOf, name) == 0 })
				}
			}
		})
	}
	working.Wait()
	stop()
	cleaning.Wait()
	t.Logf("%d times a partition was taken away", taken)
	require.Greater(t, taken, int64(partitions))
}

// fallIdle lets partition p of queue q, to which one broker pushes and from which group g pops through the other, be taken away.
func (tb *testBundle) fallIdle(pusher, popper *Broker) {
	tb.t.Helper()
	fenced := tb.reign(popper)
	tb.configure(popper, "q", map[string]any{"retentionEnabled": true, "completedRetentionSeconds": 1, "dedupWindowSeconds": 1})
	tb.push(pusher, "q", "p", 0, 1)
	tb.ackAll(popper, "g", tb.pop(popper, fromStart("q", "g")))
	retention, clean := fenced.Retention(), fenced.Partitions()
	require.Eventually(tb.t, func() bool {
		_, err := retention.Run(tb.t.Context())
		require.NoError(tb.t, err)
		rows, _, err := clean.Clean(tb.t.Context(), time.Millisecond)
		require.NoError(tb.t, err)
		return rows > 0
	}, 30*time.Second, 50*time.Millisecond)
}

// A broker remembers partitions that the leader has taken away. Its pops must not wait for them.
func TestAPopPassesPartitionsThatWereTakenAway(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1, quiet)
	b := tb.brokers[0]
	tb.fallIdle(b, b)

	b.HandleWake(nil, "q", "p") // of a push that came before
	require.Nil(t, tb.pop(b, fromStart("q", "g")))
	tb.push(b, "q", "p", 1, 2)
	require.Equal(t, numbers(1, 2), payloads(tb.pop(b, fromStart("q", "g"))))
}

// Nor does a pop of a single partition take the one that it remembers for the one that was made since.
func TestAPinnedPopFindsAPartitionThatWasMadeAgain(t *testing.T) {
	t.Parallel()
	for name, wait := range map[string]time.Duration{"at once": 0, "waiting": 20 * time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tb := newBundle(t, 2, quiet)
			a, b := tb.brokers[0], tb.brokers[1]
			tb.fallIdle(b, a)
			tb.push(a, "q", "p", 1, 2)
			// Old enough for looks at what was written not to find it.
			_, err := a.db.Pool().Exec(t.Context(), "update waggle.segment set created_at = created_at - interval '1 hour'")
			require.NoError(t, err)
			req := fromStart("q", "single")
			req.Pinned, req.Partition, req.Wait, req.Timeout = true, "p", wait > 0, wait
			require.Equal(t, numbers(1, 2), payloads(tb.pop(b, req)))
		})
	}
}
