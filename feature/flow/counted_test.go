package flow

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
)

const parent = "a\nschedule:nightly"

// submitCounted submits flows as the SDKs of 0.6.0 did, and returns their IDs.
func (f *fixture) submitCounted(plans ...Plan) (ids []string) {
	for earlier, plan := range plans {
		plan.ID = fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%s\n\n%d", parent, earlier)))
		f.submit(plan)
		ids = append(ids, plan.ID)
	}
	return ids
}

// resubmit returns the ID of the flow that the plan repeats, or nothing if it has started.
func (f *fixture) resubmit(plan Plan, earlier, equal int) string {
	f.t.Helper()
	plan.ID = uuid.NewString()
	origin := client.FlowOrigin{Parent: parent, Earlier: earlier, Equal: equal, Headers: "customer\nregion"}
	id, duplicate, err := f.SubmitFromHandler(f.t.Context(), tenant, "ana", plan, origin)
	require.NoError(f.t, err)
	require.Equal(f.t, duplicate, id != plan.ID)

	if !duplicate {
		return ""
	}
	return id
}

func TestAJobThatAnOlderSDKBeganStartsEachFlowOnce(t *testing.T) {
	f := newFixture(t)
	var plans []Plan
	for order := range 2 * countedPage {
		plans = append(plans, planOf(fmt.Sprintf("a 0 %d", order), `b {"x":1,"y":2}`))
	}
	ids := f.submitCounted(append(plans, plans[0])...)

	require.Equal(t, ids[3], f.resubmit(plans[3], 3, 0), "in the same order")
	require.Equal(t, ids[12], f.resubmit(plans[12], 0, 0), "after the handler has passed over earlier work")
	require.Equal(t, ids[1], f.resubmit(planOf("a 0 1", `b {"y":2,"x":1}`), 0, 0), "in another encoding")
	require.Equal(t, ids[16], f.resubmit(plans[0], 0, 1), "the second of two equal flows")
	require.Empty(t, f.resubmit(plans[0], 0, 2), "a third one")

	keyed := planOf("a 0 1", `b {"x":1,"y":2}`)
	keyed.Stages[0].Jobs[0].Metadata = keyed.Stages[0].Jobs[0].Metadata.WithKey([]byte("k"))
	withHeader := func(name string) Plan {
		plan := planOf("a 0 1", `b {"x":1,"y":2}`)
		first := &plan.Stages[0].Jobs[0]
		first.Metadata = first.Metadata.WithHeader([]byte(name), []byte("7"))
		return plan
	}
	require.Equal(t, ids[1], f.resubmit(withHeader("sent-at"), 1, 0), "with a header that middleware has added")

	continues := plans[1]
	continues.Continues = true
	for name, plan := range map[string]Plan{
		"a job that has started": planOf("a 0 99", `b {"x":1,"y":2}`),
		"a job that waits":       planOf("a 0 1", `b {"x":1,"y":3}`),
		"a queue":                planOf("a 0 1", `a {"x":1,"y":2}`),
		"the stages":             planOf("a 0", "a 1", `b {"x":1,"y":2}`),
		"a key":                  keyed,
		"a header":               withHeader("region"),
		"onFailure":              continues,
	} {
		require.Empty(t, f.resubmit(plan, 1, 0), name)
	}
}

func TestCountedFlowsOfAnotherTenantAreNotCompared(t *testing.T) {
	f := newFixture(t)
	f.submitCounted(planOf("a", "a"))
	f.exec("update waggle.flow set tenant = gen_random_uuid()")

	require.Empty(t, f.resubmit(planOf("a", "a"), 0, 0))
}

func TestACountedFlowWithoutItsMessagesIsNeitherRepeatedNorTakenAsEqual(t *testing.T) {
	f := newFixture(t)
	ids := f.submitCounted(planOf("a 1", "b 2"))
	started := planOf("a 5", "b 2")
	origin := client.FlowOrigin{Parent: parent}
	_, _, err := f.SubmitFromHandler(t.Context(), tenant, "ana", started, origin)
	require.NoError(t, err)
	f.must(f.env.Broker.PurgeQueue(t.Context(), tenant, "a"))

	doubtful := planOf("a 1", "b 2")
	doubtful.ID = "doubtful"
	_, _, err = f.SubmitFromHandler(t.Context(), tenant, "ana", doubtful, origin)
	require.ErrorContains(t, err, "the messages of its flow "+ids[0]+" have been deleted")
	require.Equal(t, 2, f.count("flow"))

	require.Empty(t, f.resubmit(planOf("a 1", "b 3"), 0, 0), "what can be read differs")
	_, duplicate, err := f.SubmitFromHandler(t.Context(), tenant, "ana", started, origin)
	require.NoError(t, err)
	require.True(t, duplicate, "it was compared before")
}

func TestAFlowIsNoDuplicateForTheSubmitThatStartedIt(t *testing.T) {
	f := newFixture(t)
	plan := planOf("a 1")
	isDuplicate := func(submit string) bool {
		plan.Submit = submit
		duplicate, err := f.Submit(t.Context(), tenant, "ana", plan)
		require.NoError(t, err)
		return duplicate
	}

	require.False(t, isDuplicate("first"))
	require.False(t, isDuplicate("first"))
	require.True(t, isDuplicate("second"))
	require.True(t, isDuplicate(""))
	require.Equal(t, 1, f.count("flow"))
}
