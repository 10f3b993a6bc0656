package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/client/waggletest"
)

// openReview returns once the review of document 7 waits for its verdict.
func openReview(t *testing.T) (*waggletest.Tasks, *task.Handle[report]) {
	tasks := waggletest.NewTasks(t, app)
	job, err := open(t.Context(), document{Doc: 7, PageCount: 2})
	require.NoError(t, err)

	tasks.Advance(0)
	return tasks, job
}

// undone returns the steps of the review whose undo has run.
func undone(tasks *waggletest.Tasks) (names []string) {
	for _, step := range tasks.Jobs("review")[0].Steps {
		if step.Kind == "undo" && step.State == "completed" {
			names = append(names, step.Name)
		}
	}
	return names
}

func TestAReviewTakesCommentsUntilItsVerdict(t *testing.T) {
	tasks, job := openReview(t)
	require.NoError(t, tell(t.Context(), 7, "comment", "page 1 is upside down"))
	tasks.Advance(23 * time.Hour)
	require.NoError(t, tell(t.Context(), 7, "verdict", "approved"))

	result, err := job.Result(t.Context())
	require.NoError(t, err)
	require.Equal(t, report{
		Verdict:  "approved",
		Pages:    []string{"page 0 of document 7", "page 1 of document 7"},
		Comments: []string{"page 1 is upside down"},
	}, result)
	require.Empty(t, undone(tasks))
}

func TestAReviewWithoutAVerdictIsRefundedAfterADay(t *testing.T) {
	tasks, _ := openReview(t)
	tasks.Advance(23 * time.Hour)
	require.NoError(t, tell(t.Context(), 7, "comment", "a comment does not extend the deadline"))
	tasks.Advance(time.Hour)

	require.Equal(t, client.JobDeadLettered, tasks.Jobs("review")[0].State)
	require.Equal(t, []string{"charge"}, undone(tasks))
	require.ErrorIs(t, tell(t.Context(), 7, "verdict", "too late"), client.ErrNotFound)
}

func TestACancelledReviewIsRefunded(t *testing.T) {
	tasks, job := openReview(t)
	_, err := job.Cancel(t.Context())
	require.NoError(t, err)
	tasks.Drain()

	require.Equal(t, client.JobCancelled, tasks.Jobs("review")[0].State)
	require.Equal(t, []string{"charge"}, undone(tasks))
}
