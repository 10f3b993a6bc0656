package flow

import (
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/client"
	"waggle/feature/flow/store"
	"waggle/feature/job"
	"waggle/feature/timer"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

var tenant = broker.DefaultTenant

// fixture is a broker with the queues a and b, whose groups have no history. Most tests have one flow, named f.
type fixture struct {
	*Service
	*featuretest.Plane
	t      *testing.T
	poller *poller
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := openFixture(t, pgtest.New(t, pgtest.Finalized()).URL, nil)
	for _, queue := range []string{"a", "b"} {
		f.must(f.env.Broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
			Tenant: tenant, Queue: queue, Group: "tasks", Delivery: new(broker.PerKey), SubscriptionMode: "all",
		}))
	}
	return f
}

func openFixture(t *testing.T, url string, keys *seal.Keyring) *fixture {
	plane := featuretest.Open(t, url, keys)
	timers := timer.New(plane.Env, 100)
	service := New(plane.Env, job.New(plane.Env, timers), timers)
	plane.Env.Broker.WatchJobs(service.hints.add)
	return &fixture{Service: service, Plane: plane, t: t, poller: &poller{Service: service}}
}

// planOf takes for each stage a queue and the payloads of its jobs, such as "a 1 2".
func planOf(stages ...string) Plan {
	plan := Plan{ID: "f"}
	for _, text := range stages {
		words := strings.Fields(text)
		var stage Stage
		for _, payload := range words[1:] {
			item := broker.PushItem{Queue: words[0], Partition: "p", Payload: []byte(payload)}
			stage.Jobs = append(stage.Jobs, Job{PushItem: item, Group: "tasks"})
		}
		plan.Stages = append(plan.Stages, stage)
	}
	return plan
}

func (f *fixture) must(_ any, err error) {
	f.t.Helper()
	require.NoError(f.t, err)
}

func (f *fixture) submit(plan Plan) {
	f.t.Helper()
	f.must(f.Submit(f.t.Context(), tenant, "ana", plan))
}

// awaitHints runs a round of each group. A round gives its hints after its responses, but before the next begins.
func (f *fixture) awaitHints() {
	ctx := pg.OneHistory(f.t.Context())
	const query = `select g.queue_id, g.id, p.id, g.name, 0, '' from waggle.consumer_group g
		join waggle.partition p using (queue_id)`
	places, err := pg.Read(ctx, f.env.DB, pgx.RowToStructByPos[jobinfo.Place], query)
	require.NoError(f.t, err)
	for _, place := range places {
		f.must(f.env.Broker.InspectJob(ctx, place))
	}
}

func (f *fixture) follow() {
	f.awaitHints()
	f.must(f.hints.follow(f.t.Context()))
}

func (f *fixture) poll() {
	f.poller.retryAt = time.Time{}
	f.must(f.poller.poll(f.t.Context()))
}

func (f *fixture) pop(queue string, payloads ...string) []broker.AckItem {
	f.t.Helper()
	return f.PopTasks(f.t, queue, payloads...)
}

func (f *fixture) complete(result string, acks ...broker.AckItem) {
	f.t.Helper()
	f.AckTasks(f.t, broker.AckCompleted, result, acks...)
}

func (f *fixture) deadLetter(acks ...broker.AckItem) { f.AckTasks(f.t, broker.AckDLQ, "boom", acks...) }

func (f *fixture) replay(scope broker.ReplayScope) {
	f.must(f.env.Broker.ReplayMany(f.t.Context(), broker.ReplayManyRequest{Tenant: tenant, Queue: "a", Scope: scope}))
}

func (f *fixture) status(want client.FlowState) *client.Flow {
	f.t.Helper()
	status, err := f.Status(f.t.Context(), tenant, "f", job.Wait{})
	require.NoError(f.t, err)
	require.Equal(f.t, want, status.State)
	return status
}

func (f *fixture) outcomes(stage int) []client.FlowJob {
	f.t.Helper()
	page, err := f.Jobs(f.t.Context(), tenant, "f", client.FlowJobQuery{Stage: stage, Limit: 1000})
	require.NoError(f.t, err)
	return page.Rows
}

func (f *fixture) row() *store.Flow {
	flow, err := f.find(f.t.Context(), tenant, "f")
	require.NoError(f.t, err)
	return flow
}

func (f *fixture) exec(statement string) {
	f.t.Helper()
	f.must(f.env.DB.Pool().Exec(f.t.Context(), statement))
}

func (f *fixture) count(rows string) int {
	count, err := pg.ReadValue[int](f.t.Context(), f.env.DB, "select count(*) from waggle."+rows)
	require.NoError(f.t, err)
	return count
}

func (f *fixture) endLeases() {
	f.exec(`with reloaded as (update waggle.consumer_group set generation = generation + 1),
		summarized as (update waggle.cursor set lease_expires_at = null)
		update waggle.open_message set due_at = now() where due_at is not null`)
}

// byHintAndByPoll runs a test once for each way in which endings are found.
func byHintAndByPoll(t *testing.T, run func(f *fixture, advance func())) {
	t.Parallel()
	for name, advance := range map[string]func(*fixture){"hint": (*fixture).follow, "poll": (*fixture).poll} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			run(f, func() { advance(f) })
		})
	}
}
