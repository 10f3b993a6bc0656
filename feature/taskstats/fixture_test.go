package taskstats

import (
	"context"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/client"
	"waggle/feature/taskregistry"
	"waggle/internal/domain/tally"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

const normal, shared = "shop.normal", "shared"

var tenant = broker.DefaultTenant

type fixture struct {
	*Service
	*featuretest.Plane
	t *testing.T
}

// newFixture has the app shop, on a broker with an encryption key.
func newFixture(t *testing.T) *fixture {
	t.Parallel()
	return openFixture(t, pgtest.New(t, pgtest.Finalized()).URL)
}

func openFixture(t *testing.T, url string) *fixture {
	plane := featuretest.Open(t, url, featuretest.Keyring(t))
	f := &fixture{Service: New(plane.Env, taskregistry.New(plane.Env)), Plane: plane, t: t}
	f.declare(tenant, "shop")
	return f
}

func (f *fixture) declare(owner uuid.UUID, app string) {
	for _, priority := range taskinfo.Priorities {
		f.must(f.env.Broker.ConfigureGroup(f.t.Context(), broker.ConfigureGroupRequest{
			Tenant: owner, Queue: taskinfo.Queue(app, priority), Group: taskinfo.Group,
			Delivery: new(broker.PerKey), SubscriptionMode: "all", HistorySeconds: new(3600),
		}))
	}
}

// push sends a job with each payload.
func (f *fixture) push(queue, partition, task string, payloads ...string) {
	f.t.Helper()
	var items []broker.PushItem
	for _, payload := range payloads {
		items = append(items, broker.PushItem{
			Queue: queue, Partition: partition, Payload: []byte(payload),
			Metadata: segment.Metadata{}.WithHeader([]byte(taskinfo.TaskHeader), []byte(task)),
		})
	}
	for _, result := range f.env.Broker.Push(f.t.Context(), tenant, "", items) {
		require.EqualValues(f.t, "queued", result.Status)
	}
}

func registration(worker, task string, limits ...taskinfo.Limit) taskregistry.Registration {
	return taskregistry.Registration{
		Tenant: tenant, App: "shop", Worker: worker, Sender: tally.Worker{Name: worker, Client: "sdk"},
		Tasks: map[string]taskinfo.Limits{task: limits},
	}
}

func (f *fixture) register(worker, task string, limits ...taskinfo.Limit) {
	f.t.Helper()
	f.must(f.registry.Register(f.t.Context(), registration(worker, task, limits...)))
}

func (f *fixture) pause(task string) {
	f.t.Helper()
	f.must(f.registry.SetPaused(f.t.Context(), tenant, "shop", task, true))
}

func (f *fixture) flush() {
	f.t.Helper()
	require.NoError(f.t, Flush(f.t.Context(), f.env.DB, f.env.Broker.TaskTally()))
}

func (f *fixture) list(ctx context.Context, owner uuid.UUID, q client.TaskQuery) map[string]client.TaskStatus {
	f.t.Helper()
	list, err := f.List(ctx, owner, q)
	require.NoError(f.t, err)

	byName := map[string]client.TaskStatus{}
	for _, status := range list.Tasks {
		byName[status.Task] = status
	}
	return byName
}

func (f *fixture) status(task string) client.TaskStatus {
	f.t.Helper()
	return f.list(f.t.Context(), tenant, client.TaskQuery{})[task]
}

func (f *fixture) must(_ any, err error) {
	f.t.Helper()
	require.NoError(f.t, err)
}

func (f *fixture) exec(statement string) {
	f.t.Helper()
	f.must(f.env.DB.Pool().Exec(f.t.Context(), statement))
}

func (f *fixture) count(rows string) int {
	f.t.Helper()
	count, err := pg.ReadValue[int](f.t.Context(), f.env.DB, "select count(*) from waggle."+rows)
	require.NoError(f.t, err)
	return count
}
