package timer_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/timer"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

func TestRoundTrips(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t, pgtest.Finalized()).URL
	tap := wiretap.New(t, url)
	plane := featuretest.Open(t, tap.URL(), nil)
	f := fixture{plane, timer.New(plane.Env, 100), testkit.ConnectTo(t, url)}

	statements := []string{"flush_gate", "commit", "insert", "upsert", "ids_since", "lock_queues", "due", "take"}

	// expect counts the second run, which finds its queue and partition cached. Trips without those statements
	// prepare one, or set up a connection.
	expect := func(t *testing.T, trips int, run func()) {
		run()
		tap.Take()
		run()
		counted := tap.Take().With(statements...)
		require.Len(t, counted, trips, counted.Summary())
	}
	item := broker.PushItem{Queue: "q", Partition: "p", Payload: []byte("1")}
	pushes := []timer.Push{{Item: item, Delay: time.Hour}}

	f.run(t, "a timer takes two", func(t *testing.T, tenant uuid.UUID) {
		expect(t, 2, func() { f.do(t, tenant, after(time.Hour, "a", "1")) })
	})

	f.run(t, "a delayed push takes two", func(t *testing.T, tenant uuid.UUID) {
		expect(t, 2, func() {
			require.Equal(t, timer.PushScheduled, f.service.Push(t.Context(), tenant, "", pushes)[0].Status)
		})
	})

	f.run(t, "a delayed SQS message takes two", func(t *testing.T, tenant uuid.UUID) {
		f.service.Push(t.Context(), tenant, "", pushes)
		q, err := f.Env.Broker.RefreshSQSQueue(t.Context(), tenant, "q")
		require.NoError(t, err)
		expect(t, 2, func() {
			_, err := f.service.Hold(t.Context(), q, "", pushes)
			require.NoError(t, err)
		})
	})

	f.run(t, "a firing takes three, and learns when the next timer is due", func(t *testing.T, tenant uuid.UUID) {
		expect(t, 2+3, func() {
			f.do(t, tenant, after(0, "now", "1"), after(time.Hour, "later", "1"))
			began := time.Now()
			wait, err := f.service.Step(t.Context())
			require.NoError(t, err)
			require.Greater(t, wait+time.Since(began), time.Second, "the next poll is the regular one")
		})
	})

	f.run(t, "a batch that leaves timers out is followed at once", func(t *testing.T, tenant uuid.UUID) {
		f.do(t, tenant, after(-time.Hour, "a", "1"), after(-time.Minute, "b", "1"), after(time.Minute, "c", "1"))
		require.Negative(t, f.dueBatch(t, 1, 1<<20).Wait)
		require.Positive(t, f.dueBatch(t, 2, 1<<20).Wait)
		require.LessOrEqual(t, f.dueBatch(t, 2, 1<<20).Wait, time.Minute)
	})
}
