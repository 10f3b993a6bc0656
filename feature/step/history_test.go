package step

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
)

// names returns those of the job's steps in their order, which a status must share.
func (f *fixture) names(j delivered) (names []string) {
	f.t.Helper()
	steps, err := f.Read(f.t.Context(), f.tenant, normal, j.Key)
	require.NoError(f.t, err)
	shown := f.status(j, jobinfo.Leased).Steps
	require.Len(f.t, shown, len(steps))

	for i, step := range steps {
		require.Equal(f.t, step.Name, shown[i].Name)
		names = append(names, step.Name)
	}
	return names
}

func TestAStoredErrorIsTheOnlyOutcomeOfItsStep(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	declined := Request{Name: "card", Kind: stepinfo.KindError, Value: []byte(`{"type":"Declined","message":"no"}`)}

	stored := f.store(j, declined)
	require.Equal(t, stepinfo.Failed, stored.State)
	require.JSONEq(t, string(declined.Value), string(stored.Value))
	require.Zero(t, stored.DueAt)
	require.Equal(t, stored, f.store(j, declined))

	_, err := f.Store(t.Context(), j.Holder, stepOf("card", "1"))
	require.ErrorContains(t, err, "with the kind error")
}

func TestAWaitIsListedWhereItEnded(t *testing.T) {
	t.Run("a sleep", func(t *testing.T) {
		f := newFixture(t)
		j := f.start("1")
		f.store(j, sleep("limit"))
		f.store(j, stepOf("work", "1"))
		f.age("2 hours")
		require.Equal(t, stepinfo.Completed, f.store(j, sleep("limit")).State)
		f.store(j, stepOf("after", "1"))
		require.Equal(t, []string{"work", "limit", "after"}, f.names(j))
	})

	t.Run("a signal", func(t *testing.T) {
		f := newFixture(t)
		j := f.start("1")
		f.store(j, signalWait("go"))
		f.store(j, stepOf("work", "1"))
		f.send("go", "1")
		f.follow()
		f.store(j, stepOf("after", "1"))
		require.Equal(t, []string{"work", "go", "after"}, f.names(j))

		// This run has read the wait before it ended, so it learns of the end only now.
		f.store(j, signalWait("go"))
		require.Equal(t, []string{"work", "after", "go"}, f.names(j))
	})

	t.Run("a child", func(t *testing.T) {
		f := newFixture(t)
		j := f.start("0")
		plan := planOf(f.store(j, runWait).Flow, "1")
		plan.Awaited = true
		f.must(f.flows.Submit(t.Context(), f.tenant, "ana", plan))
		f.store(j, stepOf("work", "1"))
		f.ack(f.pop("1"), broker.AckCompleted, "1")
		f.endFlows()
		f.lead()
		require.Equal(t, []string{"work", "ship"}, f.names(j))
	})
}

func TestACancelledJobStoresItsRunningStepButBeginsNoWait(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.must(f.jobs.Cancel(t.Context(), f.name(j)))

	for _, request := range []Request{stepOf("reserve", "1"), sleep("nap"), signalWait("go"), runWait} {
		_, err := f.Store(t.Context(), j.Holder, request)
		require.ErrorIs(t, err, ErrCancelled, request.Name)
	}
	require.Equal(t, []string{"reserve"}, f.names(j))
}
