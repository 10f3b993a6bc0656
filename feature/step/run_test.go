package step

import (
	"context"
	"encoding/json"
	"maps"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/flow"
	"waggle/feature/job"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
)

var runWait = Request{Name: "ship", Kind: stepinfo.KindRun, Timeout: stepinfo.MaxWait}

func planOf(id string, payloads ...string) flow.Plan {
	stage := flow.Stage{Single: len(payloads) == 1}
	for _, payload := range payloads {
		stage.Jobs = append(stage.Jobs, flow.Job{PushItem: itemOf(payload), Group: "tasks"})
	}
	return flow.Plan{ID: id, Stages: []flow.Stage{stage}}
}

// run suspends a new job until a flow of these jobs has ended.
func (f *fixture) run(payloads ...string) delivered {
	parent := f.start("0")
	plan := planOf(f.store(parent, runWait).Flow, payloads...)
	plan.Awaited = true
	f.must(f.flows.Submit(f.t.Context(), f.tenant, "ana", plan))
	require.True(f.t, f.suspend(parent, runWait.Name))
	return parent
}

// endFlows lets a leader record outcomes until no flow runs.
func (f *fixture) endFlows() {
	ctx, stop := context.WithCancel(f.t.Context())
	defer stop()
	f.background(func(context.Context) { f.flows.Lead(ctx) })
	testkit.Eventually(f.t, "the flows to end", func() bool { return f.count("flow where ended_at is null") == 0 })
}

func (f *fixture) outcome() (outcome stepinfo.FlowOutcome) {
	f.t.Helper()
	require.NoError(f.t, json.Unmarshal(f.store(f.pop("0"), runWait).Value, &outcome))
	return outcome
}

func TestAJobGetsTheResultOfItsFlow(t *testing.T) {
	f := newFixture(t)
	f.background(f.Run)
	f.background(f.flows.Run)
	f.background(f.flows.Lead)
	f.run("1")
	f.ack(f.pop("1"), broker.AckCompleted, `"done"`)
	testkit.Eventually(t, "the parent to be told", func() bool { return f.count("flow where awaited") == 0 })

	f.exec("delete from waggle.flow")
	require.Equal(t, stepinfo.FlowOutcome{State: "completed", Single: true, Jobs: []stepinfo.JobOutcome{
		{Task: "checkout", State: "completed", Result: json.RawMessage(`"done"`)},
	}}, f.outcome())
}

func TestTheLeaderTellsAJobThatItsFlowHasFailed(t *testing.T) {
	f := newFixture(t)
	f.run("1", "2")
	children := f.popFrom(normal)
	f.ack(children[0], broker.AckCompleted, "1")
	f.ack(children[1], broker.AckDLQ, "")
	f.peer(nil).endFlows()
	f.popNothing()

	f.age("1 minute")
	f.lead()
	outcome := f.outcome()
	require.Equal(t, "failed", outcome.State)
	require.Len(t, outcome.Jobs, 1)
	require.Equal(t, "dead_lettered", outcome.Jobs[0].State)
}

func TestTheOutcomeOfAFlowIsLimitedAndEncrypted(t *testing.T) {
	f := newFixture(t).peer(featuretest.Keyring(t))
	f.Configure(t, normal, map[string]any{"encryptionEnabled": true})
	f.run(strings.Fields(strings.Repeat("1 ", 17))...)
	for _, child := range f.popFrom(normal) {
		f.ack(child, broker.AckCompleted, `"`+strings.Repeat("a", jobinfo.MaxResultBytes-2)+`"`)
	}
	f.endFlows()
	f.age("1 minute")
	f.lead()

	require.Equal(t, 1, f.count("job_step where sealed"))
	want := stepinfo.FlowOutcome{State: "completed", TooLarge: true, Jobs: []stepinfo.JobOutcome{}}
	require.Equal(t, want, f.outcome())
}

func TestOnlyAFlowOfItsTenantEndsAWait(t *testing.T) {
	f := newFixture(t)
	parent := f.start("0")
	plan := planOf(f.store(parent, runWait).Flow)
	plan.Awaited = true
	f.suspend(parent, runWait.Name)

	f.must(f.flows.Submit(t.Context(), uuid.New(), "", plan))
	f.follow()
	require.Equal(t, 1, f.count("job_step where state = 'waiting'"))
	require.Zero(t, f.count("flow where awaited"))

	f.must(f.flows.Submit(t.Context(), f.tenant, "", plan))
	f.follow()
	require.Equal(t, "completed", f.outcome().State)
}

func TestAnAwaitedFlowNeedsAGrantForItsResults(t *testing.T) {
	f := newFixture(t)
	plan := planOf("run:1", "1")
	plan.Awaited = true

	_, err := f.flows.Submit(featuretest.Granted(t, "produce:shop.*"), f.tenant, "", plan)
	require.ErrorContains(t, err, "inspect:")
	f.must(f.flows.Submit(featuretest.Granted(t, "produce:shop.*", "consume:shop.*"), f.tenant, "", plan))
}

// The poller has passed the suspended job, and no broker gives a hint.
func TestAFlowFindsTheEndOfItsSuspendedJob(t *testing.T) {
	t.Parallel()
	endings := map[string]func(f *fixture){
		"woken": func(f *fixture) {
			f.send("go", "")
			f.follow()
			f.ack(f.pop("1"), broker.AckCompleted, "7")
		},
		"cancel": func(f *fixture) { f.must(f.flows.Cancel(f.t.Context(), f.tenant, "ana", "f")) },
		"queue":  func(f *fixture) { f.must(f.env.Broker.DeleteQueue(f.t.Context(), f.tenant, normal)) },
	}
	maps.Copy(endings, removals)
	states := map[string]client.JobState{"woken": "completed", "cancel": "cancelled", "queue": "dropped"}

	for name, end := range endings {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.must(f.flows.Submit(t.Context(), f.tenant, "ana", planOf("f", "1")))
			f.await(f.pop("1"), signalWait("go"))
			f.must(f.flows.Submit(t.Context(), f.tenant, "ana", planOf("witness", "2")))
			f.ack(f.pop("2"), broker.AckCompleted, "")
			f.background(f.flows.Lead)
			testkit.Eventually(t, "a poll", func() bool { return f.count("flow where ended_at is not null") == 1 })

			status, err := f.flows.Status(t.Context(), f.tenant, "f", job.Wait{})
			require.NoError(t, err)
			require.EqualValues(t, jobinfo.Suspended, status.WaitingFor.State)

			end(f)
			testkit.Eventually(t, "the flow to end", func() bool { return f.count("flow where ended_at is null") == 0 })
			page, err := f.flows.Jobs(t.Context(), f.tenant, "f", client.FlowJobQuery{Limit: 1})
			require.NoError(t, err)
			want, listed := states[name]
			if !listed {
				want = "dead_lettered"
			}
			require.Equal(t, want, page.Rows[0].State)
		})
	}
}

func TestOnlyAnAwaitedFlowEndsAWait(t *testing.T) {
	f := newFixture(t)
	plan := planOf(f.store(f.start("0"), runWait).Flow)

	f.must(f.flows.Submit(t.Context(), f.tenant, "", plan))
	f.follow()
	require.Equal(t, 1, f.count("job_step where state = 'waiting'"))
}
