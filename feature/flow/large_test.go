package flow

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/feature/flow/store"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

var largeResult = strings.Repeat("1", 100<<10)

// completeAll submits a flow whose first stage has so many jobs, and completes those with the result.
func (f *fixture) completeAll(jobs int, result string, laterStages ...string) {
	f.submit(planOf(append([]string{"a" + strings.Repeat(" 1", jobs)}, laterStages...)...))
	f.complete(result, f.pop("a", slices.Repeat([]string{"1"}, jobs)...)...)
}

func TestLargeOutcomesAreCopiedAFewAtATime(t *testing.T) {
	byHintAndByPoll(t, func(f *fixture, advance func()) {
		jobs := 2*largeBatches.jobs + 1
		f.completeAll(jobs, largeResult, "b 2")
		advance()

		f.pop("b", "2")
		require.Equal(f.t, largeResult, string(f.outcomes(0)[0].Result))
		require.Len(f.t, f.outcomes(0), pageBytes/len(largeResult)+1)
		const transactions = "flow_job j where stage = 0 and position = " +
			"(select min(position) from waggle.flow_job k where k.stage = 0 and k.xmin = j.xmin)"
		require.Equal(f.t, 3, f.count(transactions))
	})
}

func TestStatusesAndDetailedListsOmitLargeResults(t *testing.T) {
	f := newFixture(t)
	f.submit(planOf("a 1 2 3"))
	jobs := f.pop("a", "1", "2", "3")
	f.complete(largeResult, jobs[0])
	f.complete("7", jobs[1])
	jobs[2].Result = largeResult
	f.deadLetter(jobs[2])
	f.follow()

	failure := f.status(client.FlowFailed).Failure
	require.True(t, failure.ResultOmitted)
	require.Equal(t, "boom", failure.Error+string(failure.Result))

	// A list that loaded this body could not decrypt it.
	f.exec("update waggle.flow_job set sealed = true where position = 0")
	page, err := f.Jobs(t.Context(), tenant, "f", client.FlowJobQuery{Details: true, Limit: 10})
	require.NoError(t, err)
	for i, want := range []string{"", "7", ""} {
		require.Equal(t, want, string(page.Rows[i].Result))
		require.Equal(t, want == "", page.Rows[i].ResultOmitted)
	}
}

func TestAParentGetsLargeResultsUpToALimit(t *testing.T) {
	t.Parallel()
	result := strings.Repeat("1", jobinfo.MaxResultBytes)
	for name, jobs := range map[string]int{"within": 3, "over": 5} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.completeAll(jobs, result)
			require.NoError(t, f.env.Transact(t.Context(), func(_ context.Context, tx *pg.BundleTx) error {
				store.MarkAwaited(tx, f.row().Ref)
				return nil
			}))
			f.follow()
			f.status(client.FlowCompleted)

			ended, err := f.ReadEnded(t.Context(), Key{Tenant: tenant, ID: "f"})
			require.NoError(t, err)
			require.Equal(t, name == "over", ended.Outcome.TooLarge)
			if name == "within" {
				require.Len(t, ended.Outcome.Jobs[2].Result, len(result))
			}
		})
	}
}
