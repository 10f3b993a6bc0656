package growthtest_test

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/internal/testkit"
)

func stagesOf(queue string, sizes ...int) (plan client.FlowPlan) {
	for _, size := range sizes {
		jobs := slices.Repeat([]client.PlannedJob{{Queue: queue}}, size)
		plan.Stages = append(plan.Stages, client.PlannedStage{Jobs: jobs})
	}
	return plan
}

func (s *site) submitFlows(t *testing.T, count int, plan client.FlowPlan) {
	var senders errgroup.Group
	senders.SetLimit(4)
	for range count {
		senders.Go(func() error {
			_, _, err := s.clients[0].SubmitFlow(t.Context(), plan)
			return err
		})
	}
	require.NoError(t, senders.Wait())
}

// leaseTasks leases that many jobs for an hour.
func (s *site) leaseTasks(t *testing.T, queue string, count int) (acks []client.Ack) {
	for len(acks) < count {
		popped, err := s.clients[0].Pop(t.Context(), client.PopRequest{
			Queue: queue, Group: "tasks", Delivery: client.PerKey, Batch: count - len(acks), Lease: time.Hour,
			Wait: true,
		})
		require.NoError(t, err)
		require.NotEmpty(t, popped.Messages)
		acks = append(acks, popped.Completed()...)
	}
	return acks
}

// useTasks calls every route of tasks and flows.
func (s *site) useTasks(t *testing.T) {
	ctx, c := t.Context(), s.clients[0]
	must := func(_ any, err error) { require.NoError(t, err) }
	must(c.DeclareApp(ctx, "app"))

	for range 20 {
		id, _, err := c.SubmitFlow(ctx, stagesOf("app.normal", 5, 1))
		require.NoError(t, err)
		must(c.AckEach(ctx, "tasks", s.leaseTasks(t, "app.normal", 5)))
		last := s.leaseTasks(t, "app.normal", 1)
		must(c.FlowInputs(ctx, id, 5, last[0].LeaseID, ""))
		must(c.AckEach(ctx, "tasks", last))
		must(c.AwaitFlow(ctx, id, time.Minute))
		must(c.FlowJobs(ctx, id, client.FlowJobQuery{}))
		must(c.Flows(ctx, client.FlowQuery{Limit: 10}))
		must(c.CancelFlow(ctx, id))
		must(c.ListJobs(ctx, client.JobQuery{App: "app", Limit: 10}))

		job, _, err := c.SubmitUnique(ctx, client.UniqueJob{
			Queue: "app.high", Unique: uuid.NewString(), Headers: map[string]string{"waggle-task": "t"},
		})
		require.NoError(t, err)
		must(c.CancelTask(ctx, job))
	}
	s.useRegistry(t)
}

// useRegistry has an app of its own, because a list of tasks counts each open job of its app.
func (s *site) useRegistry(t *testing.T) {
	ctx, c := t.Context(), s.clients[0]
	must := func(_ any, err error) { require.NoError(t, err) }
	must(c.DeclareApp(ctx, "small"))

	const renewal = `{"app":"small","worker":"w","tasks":[{"name":"t","limit":{"rate":1}}],"renew":true}`
	for range 20 {
		response := testkit.Call(t, http.MethodPost, s.brokers[0].URL+"/api/v1/tasks/register", renewal)
		require.Equal(t, http.StatusOK, response.Status, response.Body)
		must(c.Admin().Tasks(ctx, client.TaskQuery{App: "small"}))
		must(c.Admin().TaskActivity(ctx, client.TaskActivityQuery{App: "small", Task: "t"}))
	}
	must(c.Admin().PauseTask(ctx, "small", "t"))
	must(c.Admin().ResumeTask(ctx, "small", "t"))
}

func TestTasksAndFlows(t *testing.T) {
	t.Parallel()
	s := newSite(t, usualScale)
	s.start(t, 1)
	s.useTasks(t)

	// Half of the waiting flows have an unread job, and half a leased one.
	idleWith := func(more int) (statements int) {
		s.submitFlows(t, more, stagesOf("app.low", 1, 1))
		s.leaseTasks(t, "app.low", more/2)
		testkit.Pace(12 * time.Second)
		measured := s.measure(t, func() { testkit.Pace(20 * time.Second) })
		for _, used := range measured {
			statements += used.calls
		}
		t.Logf("%d statements and %d pages in 20 s, with %d more flows", statements, measured.pages(), more)
		return statements
	}
	few := idleWith(100)
	baseline := s.measure(t, func() { s.useTasks(t) })
	require.LessOrEqual(t, idleWith(9900), few+few/4)
	requireWithin(t, 2, baseline, s.measure(t, func() { s.useTasks(t) }))

	s.holdSnapshot(t)
	for range 30 {
		s.submitFlows(t, 50, stagesOf("app.normal", 10, 10))
		for range 2 {
			_, err := s.clients[0].AckEach(t.Context(), "tasks", s.leaseTasks(t, "app.normal", 500))
			require.NoError(t, err)
		}
	}
	idleWith(0)
	requireWithin(t, 3, baseline, s.measure(t, func() { s.useTasks(t) }))
}
