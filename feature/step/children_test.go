package step

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/flow"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/testkit"
)

// submitChild submits the flow of a wait.
func (f *fixture) submitChild(plan flow.Plan) (duplicate bool) {
	f.t.Helper()
	plan.Awaited = true
	duplicate, err := f.flows.Submit(f.t.Context(), f.tenant, "ana", plan)
	require.NoError(f.t, err)
	return duplicate
}

// cancelParent cancels a job, and waits until this broker has followed that to every depth.
func (f *fixture) cancelParent(j delivered) {
	f.t.Helper()
	f.must(f.jobs.Cancel(f.t.Context(), f.name(j)))
	f.awaitChildren()
}

func (f *fixture) awaitChildren() {
	f.t.Helper()
	testkit.Eventually(f.t, "the children to be cancelled", func() bool { return f.count("child_cancellation") == 0 })
}

// newFixtureWithFlows follows the hints about flows, and has no leader.
func newFixtureWithFlows(t *testing.T) *fixture {
	f := newFixture(t)
	f.background(f.flows.Run)
	return f
}

func TestCancellingAJobCancelsItsChildrenAtAnyDepth(t *testing.T) {
	f := newFixtureWithFlows(t)
	parent := f.run(`"child"`)
	child := f.pop(`"child"`)

	plan := planOf(f.store(child, runWait).Flow, `"running"`)
	plan.Stages = append(plan.Stages, planOf("", `"later"`).Stages...)
	f.submitChild(plan)
	require.True(t, f.suspend(child, runWait.Name))
	running := f.pop(`"running"`)
	f.submitChild(planOf(f.store(running, runWait).Flow, `"page 1"`, `"page 2"`))

	f.cancelParent(parent)
	f.status(parent, jobinfo.Cancelled)
	require.Zero(t, f.count("replay"), "the suspended child has ended too")
	_, err := f.Store(t.Context(), running.Holder, stepOf("next", "1"))
	require.ErrorIs(t, err, ErrCancelled)

	f.ack(running, broker.AckCompleted, "1")
	f.endFlows()
	f.popNothing()
	require.Equal(t, 3, f.count("flow where cancelled"))
}

func TestAChildThatIsSubmittedAfterTheCancellationNeverStarts(t *testing.T) {
	f := newFixtureWithFlows(t)
	parent := f.start("0")
	id := f.store(parent, runWait).Flow

	f.cancelParent(parent)
	require.True(t, f.submitChild(planOf(id, `"child"`)))
	require.False(t, f.suspend(parent, runWait.Name))
	f.popNothing()

	f.lead()
	require.Contains(t, string(f.status(parent, jobinfo.Cancelled).Steps[0].Value), client.FlowCancelled)
}

func TestADetachedChildOutlivesItsParent(t *testing.T) {
	f := newFixtureWithFlows(t)
	parent := f.start("0")
	detached := runWait
	detached.Detached = true
	f.submitChild(planOf(f.store(parent, detached).Flow, `"child"`))
	require.True(t, f.suspend(parent, runWait.Name))

	f.cancelParent(parent)
	f.pop(`"child"`)
}

func TestACancellationReachesOnlyItsOwnChildren(t *testing.T) {
	f := newFixtureWithFlows(t)
	parent := f.start("0")
	id := f.store(parent, runWait).Flow
	sibling := f.start("sibling")
	f.submitChild(planOf(f.store(sibling, runWait).Flow, `"nephew"`))
	other := f.as(uuid.New())
	other.submitChild(planOf(id, `"same ID"`))

	f.cancelParent(parent)
	f.pop(`"nephew"`)
	other.pop(`"same ID"`)
}

func TestTheLeaderCancelsTheChildrenThatABrokerHasLeft(t *testing.T) {
	f := newFixture(t)
	leader := f.peer(nil)
	leader.background(leader.flows.Run)
	first := leader.start("first")
	leader.store(first, runWait)
	leader.cancelParent(first) // its loop has now made its first poll

	f.must(f.jobs.Cancel(t.Context(), f.name(f.run(`"child"`))))
	leader.background(leader.flows.Lead)
	f.awaitChildren()
	f.popNothing()
}

func TestCancellingAReplayedJobCancelsItsChild(t *testing.T) {
	f := newFixtureWithFlows(t)
	parent := f.start("0")
	f.submitChild(planOf(f.store(parent, runWait).Flow, `"child"`))
	child := f.pop(`"child"`)
	f.ack(parent, broker.AckDLQ, "")
	f.replay(broker.ScopeQueue)

	f.cancelParent(f.pop("0"))
	_, err := f.Store(t.Context(), child.Holder, stepOf("next", "1"))
	require.ErrorIs(t, err, ErrCancelled)
}

func TestAParentLearnsThatAPurgeRemovedItsChild(t *testing.T) {
	f := newFixture(t)
	parent := f.start("0")
	plan := planOf(f.store(parent, runWait).Flow, `"child"`)
	plan.Stages[0].Jobs[0].Queue = "shop.low"
	f.submitChild(plan)
	require.True(t, f.suspend(parent, runWait.Name))
	f.await(f.popFrom("shop.low")[0], sleep("nap"))

	f.must(f.env.Broker.PurgeQueue(t.Context(), f.tenant, "shop.low"))
	f.endFlows()
	f.lead()
	require.Contains(t, f.outcome().Jobs[0].Error, "a purge")
}
