package timer_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/timer"
	"waggle/feature/timer/store"
	"waggle/internal/domain/switches"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
)

// fixture is a timer service that fires only when a test says so. Each tenant may have five timers.
type fixture struct {
	*featuretest.Plane
	service *timer.Service
	conn    *pgx.Conn
}

func newFixture(t *testing.T) fixture {
	plane := featuretest.New(t)
	return fixture{plane, timer.New(plane.Env, 5), testkit.ConnectTo(t, plane.URL)}
}

// run runs a subtest with a new tenant and without timers.
func (f fixture) run(t *testing.T, name string, test func(*testing.T, uuid.UUID)) {
	t.Run(name, func(t *testing.T) {
		testkit.RunSQL(t, f.conn, `delete from waggle.timer`)
		test(t, uuid.New())
	})
}

func (f fixture) do(t *testing.T, tenant uuid.UUID, operations ...timer.Operation) []timer.Result {
	t.Helper()
	results, err := f.service.Do(t.Context(), tenant, "", operations)
	require.NoError(t, err)
	return results
}

func (f fixture) get(t *testing.T, tenant uuid.UUID, key string) *timer.Timer {
	t.Helper()
	found, err := f.service.Get(t.Context(), timer.ID{Tenant: tenant, Queue: "q", Key: key})
	require.NoError(t, err)
	return found
}

func after(delay time.Duration, key, payload string) timer.Operation {
	message := broker.PushItem{Queue: "q", Partition: "p", TransactionID: key, Payload: []byte(payload)}
	return timer.Operation{Key: key, Delay: delay, Message: message}
}

func cancel(key string) timer.Operation {
	return timer.Operation{Cancel: true, Key: key, Message: broker.PushItem{Queue: "q"}}
}

func inQueue(queue string, operation timer.Operation) timer.Operation {
	operation.Message.Queue = queue
	return operation
}

func keysOf(timers []*timer.Timer) string {
	keys := make([]string, len(timers))
	for i, t := range timers {
		keys[i] = t.Key
	}
	return strings.Join(keys, " ")
}

func TestTenantsAndQueuesAreIsolated(t *testing.T) {
	t.Parallel()
	f, own, other := newFixture(t), uuid.New(), uuid.New()
	a, b := after(time.Hour, "a", "1"), after(time.Hour, "b", "1")
	f.do(t, other, a, inQueue("first", a), inQueue("unused", a))
	f.do(t, own, b, inQueue("r", a))
	testkit.RunSQL(t, f.conn, `update waggle.timer set due_at = null where timer_key = 'a'`)
	queue := timer.ID{Tenant: own, Queue: "q"}

	require.Nil(t, f.get(t, own, "a"))
	require.Equal(t, timer.Absent, f.do(t, own, cancel("a"))[0].Status)
	require.NotNil(t, f.get(t, other, "a"))

	for onlyDead, want := range map[bool]string{false: "b", true: ""} {
		timers, _, err := f.service.List(t.Context(), queue, 10, onlyDead)
		require.NoError(t, err)
		require.Equal(t, want, keysOf(timers))
	}

	count, err := f.service.Count(t.Context(), queue)
	require.NoError(t, err)
	require.EqualValues(t, 1, count)
	count, err = store.CountTenant(t.Context(), f.Env.DB, own)
	require.NoError(t, err)
	require.EqualValues(t, 2, count)

	summary, err := f.service.Summarize(t.Context(), timer.ID{Tenant: own}, 10)
	require.NoError(t, err)
	queues := []store.Queue{{Name: "q", Timers: 1}, {Name: "r", Timers: 1, Dead: 1}}
	require.Equal(t, timer.Summary{Queues: queues, Dead: 1}, summary)
}

func TestRequests(t *testing.T) {
	t.Parallel()
	f := newFixture(t)

	f.run(t, "operations on one key keep their order", func(t *testing.T, own uuid.UUID) {
		a := after(0, "a", "1")
		var statuses []string
		for _, result := range f.do(t, own, a, a, cancel("a"), cancel("a"), a) {
			statuses = append(statuses, result.Status)
		}
		require.Equal(t, "scheduled rescheduled cancelled absent scheduled", strings.Join(statuses, " "))
	})

	f.run(t, "a full tenant can only replace timers", func(t *testing.T, own uuid.UUID) {
		for _, key := range []string{"a", "b", "c", "d", "e"} {
			f.do(t, own, after(0, key, "1"))
		}
		_, err := f.service.Do(t.Context(), own, "", []timer.Operation{after(0, "f", "1")})
		require.ErrorContains(t, err, "--max-timers")
		require.Nil(t, f.get(t, own, "f"))
		f.do(t, own, after(0, "a", "2"), cancel("b"), after(0, "f", "1"))
	})

	f.run(t, "the switch refuses scheduling but not cancelling", func(t *testing.T, own uuid.UUID) {
		require.NoError(t, f.Env.Switches.Change(t.Context(), switches.TimerSchedulingDisabled, 0))
		_, err := f.service.Do(t.Context(), own, "", []timer.Operation{after(0, "a", "1")})
		require.ErrorIs(t, err, timer.ErrDisabled)
		f.do(t, own, cancel("a"))
	})
}

func TestAPayloadIsLimitedAfterDecompression(t *testing.T) {
	t.Parallel()
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	require.NoError(t, err)
	large := make([]byte, timer.MaxPayloadBytes+1)

	_, err = timer.Payload(encoder.EncodeAll(large[1:], nil), true)
	require.NoError(t, err)
	_, err = timer.Payload(encoder.EncodeAll(large, nil), true)
	require.ErrorAs(t, err, new(*feature.Error))
	_, err = timer.Payload(large, false)
	require.ErrorAs(t, err, new(*feature.Error))
}
