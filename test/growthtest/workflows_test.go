package growthtest_test

import (
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
)

// useWorkflow takes a job through a message, overlapping waits and an undo.
func (a stepApp) useWorkflow() {
	ctx := a.t.Context()
	jobs := a.begin(1)
	status, err := a.c.DescribeJob(ctx, client.JobRef{Queue: stepQueue, Group: "tasks", ID: jobs[0].ID})
	require.NoError(a.t, err)
	handle, err := a.c.Job(status.Job)
	require.NoError(a.t, err)

	a.store(jobs, client.StepRequest{Kind: stepinfo.KindStep, Undo: true}, "charge", stepinfo.Completed)
	receive := client.StepRequest{Kind: stepinfo.KindReceive, Topics: []string{"t"}, Pending: []string{"nap"}}
	a.store(jobs, client.StepRequest{Kind: stepinfo.KindSleep}, "nap", stepinfo.Waiting)
	a.store(jobs, receive, "mail", stepinfo.Waiting)
	_, err = a.c.SuspendJob(ctx, stepQueue, stepOf(jobs[0], "nap"), "mail")
	require.NoError(a.t, err)

	_, err = handle.Send(ctx, client.JobMessage{Topic: "t"})
	require.NoError(a.t, err)
	jobs = a.lease(stepQueue, 1)
	waits, err := a.c.WatchWaits(ctx, stepQueue, jobs[0].ID, []string{"nap", "mail"}, 0)
	require.NoError(a.t, err)
	require.Equal(a.t, []string{"mail"}, waits.Over)
	a.store(jobs, receive, "mail", stepinfo.Completed)

	a.suspend(jobs, "nap")
	a.cancelAndUndo(jobs[0].ID)

	_, err = a.c.FindJob(ctx, "app", "t", uuid.NewString())
	require.ErrorIs(a.t, err, client.ErrNotFound)
	_, err = a.c.ForgetSignal(ctx, "app", uuid.NewString())
	require.NoError(a.t, err)
}

func (a stepApp) cancelAndUndo(id string) {
	_, err := a.c.CancelJob(a.t.Context(), client.JobRef{Queue: stepQueue, Group: "tasks", ID: id})
	require.NoError(a.t, err)
	job := a.lease(stepQueue, 1)[0]

	undoing, err := a.c.ReadUndoing(a.t.Context(), stepQueue, id)
	require.NoError(a.t, err)
	pending, err := a.c.StoreUndo(a.t.Context(), stepQueue, client.UndoRequest{StepRef: stepOf(job, undoing.Undos[0])})
	require.NoError(a.t, err)
	require.Zero(a.t, pending)
}
