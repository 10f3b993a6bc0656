package queuecopy_test

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/testkit"
)

// tell sends a message to a job, and reports whether it is a duplicate.
func (m move) tell(side deployment, name, id, value string) bool {
	m.Helper()
	status, err := side.DescribeJob(m.Context(), m.ref(name))
	require.NoError(m, err)
	handle, err := side.Job(status.Job)
	require.NoError(m, err)

	duplicate, err := handle.Send(m.Context(), client.JobMessage{Topic: "t", Value: []byte(value), ID: id})
	require.NoError(m, err)
	return duplicate
}

func (m move) requireReceives(run testkit.JobRun, name, value string) {
	m.Helper()
	require.JSONEq(m, `{"topic":"t","value":`+value+`}`, string(run.Receive(name, "t").Value))
}

func messagesAreReceivedOnce(m move) {
	m.encrypt(m.queue)
	run := m.start("order")
	m.tell(m.from, "order", "a", "1")
	m.tell(m.from, "order", "b", "2")
	m.tell(m.from, "order", "c", "3")
	m.requireReceives(run, "first", "1")
	m.copy(0)

	m.requireReceives(run, "second", "2")
	m.copy(0)

	run = m.next(m.to)
	require.True(m, m.tell(m.to, "order", "a", "1"))
	m.requireReceives(run, "first", "1")
	m.requireReceives(run, "second", "2")
	m.requireReceives(run, "third", "3")
	require.Equal(m, stepinfo.Waiting, run.Receive("fourth", "t").State)
}

func aJobWithSeveralWaitsWakesForAMessage(m move) {
	run := m.start("order")
	run.Wait(stepinfo.KindSleep, "nap", time.Minute)
	run.Receive("verdict", "t")
	run.SuspendFor("nap", "verdict")

	m.copy(0)
	m.requireNoJob()
	require.Equal(m, m.steps(m.from, run.Key), m.steps(m.to, run.Key))
	m.tell(m.to, "order", "a", "1")
	m.requireReceives(m.next(m.to), "verdict", "1")
}

func aDelayedJobKeepsItsMessages(m move) {
	m.submit("order", 3*time.Second)
	m.tell(m.from, "order", "a", "1")
	m.copy(0)
	m.requireReceives(m.next(m.to), "first", "1")
}

func (m move) startWithUndo(name string) testkit.JobRun {
	m.submit(name, 0)
	run := m.next(m.from)
	run.Request("charge", client.StepRequest{Kind: stepinfo.KindStep, Value: []byte("7"), Undo: true})
	return run
}

func aJobIsUndoneAtTheTarget(m move) {
	run := m.startWithUndo("order")
	run.Suspend(stepinfo.KindSleep, "nap", time.Hour)
	m.copy(0)

	_, err := m.to.CancelJob(m.Context(), m.ref("order"))
	require.NoError(m, err)
	undoing, err := m.to.ReadUndoing(m.Context(), m.queue, run.Key)
	require.NoError(m, err)
	require.Equal(m, []string{"charge"}, undoing.Undos)
	m.next(m.to).Undo("charge")
	require.Equal(m, client.JobCancelled, m.status(m.to, "order").State)
}

func aJobThatHasCompletedSinceIsNotUndone(m move) {
	m.startWithUndo("order").Suspend(stepinfo.KindSignal, "paid", time.Hour)
	m.copy(0)

	m.signal(m.from, "paid", "1")
	m.next(m.from).End(client.Completed)
	m.copy(0)
	m.requireNoJob()
	require.Equal(m, client.JobCancelled, m.status(m.to, "order").State)
}

func anUndoingJobIsRefused(m move) {
	run := m.startWithUndo("order")
	_, err := m.from.CancelJob(m.Context(), m.ref("order"))
	require.NoError(m, err)
	require.Contains(m, m.copy(1), "job "+run.Key+" is being undone")

	run.End(client.AckFailed)
	require.Contains(m, m.copy(1), "job "+run.Key+" is being undone")
	m.requireNotStarted()

	m.next(m.from).Undo("charge")
	m.copy(0)
	m.requireNoJob()
}

func aRepeatedCopyForgetsUndoneSteps(m move) {
	run := m.startWithUndo("order")
	run.Request("ship", client.StepRequest{Kind: stepinfo.KindStep, Value: []byte("1"), Undo: true})
	run.Suspend(stepinfo.KindSignal, "paid", time.Hour)
	m.copy(0)

	m.signal(m.from, "paid", "1")
	m.next(m.from).End(client.DeadLetter)
	run = m.next(m.from)
	run.Undo("ship")
	run.Undo("charge")
	_, err := m.from.ReplayDeadLetters(m.Context(), client.ReplayManyRequest{Queue: m.queue})
	require.NoError(m, err)
	run = m.next(m.from)
	run.Request("charge", client.StepRequest{Kind: stepinfo.KindStep, Value: []byte("8"), Undo: true})
	run.Suspend(stepinfo.KindSleep, "nap", time.Hour)

	m.copy(0)
	require.ElementsMatch(m, m.steps(m.from, run.Key), m.steps(m.to, run.Key))
}

// The row in stepped_job is what keeps a mailbox beyond its first day.
func aJobWithOnlyMessagesKeepsThem(m move) {
	m.submit("order", 0)
	m.tell(m.from, "order", "a", "1")
	m.copy(0)

	conn, err := pgx.Connect(m.Context(), m.to.database.URL)
	require.NoError(m, err)
	defer func() { _ = conn.Close(context.WithoutCancel(m.Context())) }()

	var kept int
	row := conn.QueryRow(m.Context(), `select count(*) from waggle.stepped_job j
		join waggle.queue q on q.id = j.queue_id where q.name = $1`, m.queue)
	require.NoError(m, row.Scan(&kept))
	require.Equal(m, 1, kept)
}
