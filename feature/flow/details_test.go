package flow

import (
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/job"
)

func TestDetailsHaveTheStatesOfUnfinishedJobs(t *testing.T) {
	f := newFixture(t)
	f.submit(planOf("a 1 2 3", "b 4"))
	acks := f.pop("a", "1", "2", "3")
	acks[1].Delay = new(time.Hour)
	f.AckTasks(t, broker.AckFailed, "later", acks[1])

	counts := func(stage int) (states []client.JobState, jobs []int) {
		flow, err := f.Describe(t.Context(), tenant, "f", job.Wait{})
		require.NoError(t, err)
		for _, count := range flow.Stages[stage].Unfinished {
			states, jobs = append(states, count.State), append(jobs, count.Jobs)
		}
		return states, jobs
	}
	states, jobs := counts(0)
	require.Equal(t, []client.JobState{client.JobLeased, client.JobRetryWait}, states)
	require.Equal(t, []int{2, 1}, jobs)
	require.Empty(t, f.status(client.FlowRunning).Stages[0].Unfinished, "only on request")

	page, err := f.Jobs(t.Context(), tenant, "f", client.FlowJobQuery{Details: true, Limit: 2})
	require.NoError(t, err)
	require.Len(t, page.Rows, 2)
	require.Equal(t, client.JobRetryWait, page.Rows[1].State)
	require.Equal(t, "later", page.Rows[1].Error)
	require.Equal(t, client.JobRunning, f.outcomes(0)[1].State, "only on request")

	_, err = f.Describe(t.Context(), uuid.New(), "f", job.Wait{})
	require.ErrorIs(t, err, ErrNotFound)

	large := planOf("b" + strings.Repeat(" 4", summaryBatch+1))
	large.ID = "large"
	f.submit(large)
	flow, err := f.Describe(t.Context(), tenant, "large", job.Wait{})
	require.NoError(t, err)
	require.Len(t, flow.Stages[0].Unfinished, 1)
	require.Equal(t, summaryBatch+1, flow.Stages[0].Unfinished[0].Jobs)
	require.Equal(t, client.JobUnread, flow.Stages[0].Unfinished[0].State)
}
