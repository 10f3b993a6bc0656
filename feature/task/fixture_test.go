package task

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/feature/cron"
	"waggle/feature/job"
	"waggle/feature/timer"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

const normal = "shop.normal"

var ana = Caller{Tenant: broker.DefaultTenant, Subject: "ana"}

type fixture struct {
	*Service
	*featuretest.Plane
	t *testing.T
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	return openFixture(t, pgtest.New(t, pgtest.Finalized()).URL)
}

func openFixture(t *testing.T, url string) *fixture {
	plane := featuretest.Open(t, url, nil)
	timers := timer.New(plane.Env, 100)
	jobs := job.New(plane.Env, timers)
	service := New(plane.Env, jobs, timers, cron.New(plane.Env, timers, jobs, 100))
	return &fixture{Service: service, Plane: plane, t: t}
}

func (f *fixture) declared() *fixture {
	f.must(f.Declare(f.t.Context(), ana, "shop", nil))
	return f
}

func (f *fixture) must(_ any, err error) {
	f.t.Helper()
	require.NoError(f.t, err)
}

func (f *fixture) exec(statement string) { f.must(f.env.DB.Pool().Exec(f.t.Context(), statement)) }

func (f *fixture) count(rows string) int {
	count, err := pg.ReadValue[int](f.t.Context(), f.env.DB, "select count(*) from waggle."+rows)
	require.NoError(f.t, err)
	return count
}

func unique(payload string) Unique {
	return Unique{Value: "v", Message: broker.PushItem{
		Queue: normal, Partition: broker.DefaultPartition, Payload: []byte(payload),
		TransactionID: uuid.NewString(), HasTransactionID: true,
		Metadata: segment.Metadata{}.WithHeader([]byte("waggle-task"), []byte("resize")),
	}}
}

func debounced(payload string) Unique {
	request := unique(payload)
	request.Delay, request.Debounce = time.Hour, true
	return request
}

func (f *fixture) submit(request Unique, duplicate bool) job.Name {
	f.t.Helper()
	got, err := f.Submit(f.t.Context(), ana, request)
	require.NoError(f.t, err)
	require.Equal(f.t, duplicate, got.Duplicate)
	return job.Name{
		Tenant: ana.Tenant, Queue: got.Queue, Group: "tasks", Partition: got.Partition,
		TransactionID: &got.TransactionID, MessageID: got.MessageID,
	}
}

func (f *fixture) makeDue() {
	f.exec("update waggle.timer set deliver_at = now(), due_at = now() where deliver_at > now()")
}

func (f *fixture) fire() {
	f.makeDue()
	ctx, stop := context.WithCancel(f.t.Context())
	var running sync.WaitGroup
	running.Go(func() { f.timers.Run(ctx) })
	testkit.Eventually(f.t, "the timers to fire", func() bool { return f.count("timer") == 0 })
	stop()
	running.Wait()
}
