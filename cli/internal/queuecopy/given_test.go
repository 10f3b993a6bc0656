package queuecopy_test

import (
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/testkit"
)

func (m move) forget(side deployment, name string) {
	m.Helper()
	_, err := side.ForgetSignal(m.Context(), m.app, name)
	require.NoError(m, err)
}

// restart fails a job at the source, and replays it without its steps and messages.
func (m move) restart(run testkit.JobRun, scope client.ReplayScope) {
	m.Helper()
	run.End(client.DeadLetter)
	replay := client.ReplayManyRequest{Queue: m.queue, Scope: scope, Restart: true}
	_, err := m.from.ReplayDeadLetters(m.Context(), replay)
	require.NoError(m, err)
}

func (m move) startAgain() {
	m.Helper()
	testkit.Shell{T: m.T, URL: m.to.url}.Run(0, "", "queue delete --yes "+m.queue)
	m.copy(0)
}

func aRepeatedCopyFollowsForgottenSignals(m move) {
	m.submit("order", 0)
	for _, name := range []string{"kept", "replaced", "forgotten", "forgotten-later"} {
		m.signal(m.from, name, "1")
	}
	m.copy(0)

	m.forget(m.from, "replaced")
	m.signal(m.from, "replaced", "2")
	m.forget(m.from, "forgotten")
	m.copy(0)
	m.forget(m.from, "forgotten-later")
	m.startAgain()

	run := m.next(m.to)
	require.JSONEq(m, "1", string(run.Wait(stepinfo.KindSignal, "kept", time.Hour).Value))
	require.JSONEq(m, "2", string(run.Wait(stepinfo.KindSignal, "replaced", time.Hour).Value))
	require.Equal(m, stepinfo.Waiting, run.Wait(stepinfo.KindSignal, "forgotten", time.Hour).State)
	require.Equal(m, stepinfo.Waiting, run.Wait(stepinfo.KindSignal, "forgotten-later", time.Hour).State)
}

func aSignalThatBothSidesHaveBeenSentIsRefused(m move) {
	m.submit("order", 0)
	m.copy(0)

	m.signal(m.to, "paid", "1")
	m.signal(m.from, "paid", "2")
	require.Contains(m, m.copy(1), `an older value of the signal "paid"`)

	m.forget(m.to, "paid")
	m.copy(0)
	require.JSONEq(m, "2", string(m.next(m.to).Wait(stepinfo.KindSignal, "paid", time.Hour).Value))
}

func aJobThatHasBeenRestartedIsRefused(m move) {
	run := m.start("order")
	m.copy(0)

	m.restart(run, client.ScopeGroup)
	run = m.next(m.from)
	run.Step("charge", "8")
	run.Suspend(stepinfo.KindSleep, "nap", time.Hour)
	require.Contains(m, m.copy(1), "job "+run.Key+" has been restarted at the source")

	m.startAgain()
	require.JSONEq(m, "8", string(m.steps(m.to, run.Key)[0].Value))
}

func aRestartedCopyThatHasNotRunIsRefused(m move) {
	run := m.start("order")
	m.copy(0)

	m.restart(run, client.ScopeQueue)
	require.Contains(m, m.copy(1), "job "+run.Key+" has been restarted at the source")

	m.startAgain()
	require.Equal(m, run.Key, m.next(m.to).Key)
	require.Empty(m, m.steps(m.to, run.Key))
}

func aRestartedJobWithOnlyMessagesIsRefused(m move) {
	m.submit("order", 0)
	m.tell(m.from, "order", "a", "1")
	run := m.next(m.from)
	m.copy(0)

	m.restart(run, client.ScopeGroup)
	m.next(m.from).Suspend(stepinfo.KindSleep, "nap", time.Hour)
	require.Contains(m, m.copy(1), "job "+run.Key+" has been restarted at the source")
}

func aRestartedJobThatHasEndedIsNoObstacle(m move) {
	run := m.start("order")
	m.tell(m.from, "order", "a", "1")
	m.copy(0)

	m.restart(run, client.ScopeGroup)
	m.next(m.from).End(client.Completed)
	m.copy(0)
	m.requireNoJob()
}

func whatTheTargetHasAddedStays(m move) {
	run := m.start("order")
	m.signal(m.from, "forgotten", "1")
	m.copy(0)

	m.next(m.to).Step("ship", "1")
	m.tell(m.to, "order", "a", "1")
	m.signal(m.to, "paid", "1")
	m.forget(m.from, "forgotten")
	m.copy(0)

	require.Len(m, m.steps(m.to, run.Key), 2)
	require.False(m, m.signal(m.to, "paid", "2"))
}
