package cli_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
)

func TestOperatorsSeeUndos(t *testing.T) {
	t.Parallel()
	runWithApps(t, map[string]func(taskApp){"undone": followsAnUndoingJob})
}

func followsAnUndoingJob(a taskApp) {
	a.submit("checkout")
	run := a.next()
	for _, name := range []string{"charge", "ship"} {
		run.Request(name, client.StepRequest{Kind: stepinfo.KindStep, Undo: true})
	}
	run.Suspend(stepinfo.KindSignal, "paid", time.Hour)
	job := a.suspendedHandle()

	require.Regexp(a, "^cancelled 1 job\n  1 of them will end after", a.run(0, "job cancel --app undone"))
	require.Regexp(a, `\nundoing +2 of 2 undos left \(`, a.run(0, "job status "+job))
	require.Regexp(a, "(?s)1. job_undoing: .*2 of 2 undos left.*\n2. ", a.run(0, "why --job "+job))
	require.Contains(a, a.run(1, "job send "+job+" note"), "ended")

	a.next().EndWith(client.DeadLetter, "the van has left")
	require.Regexp(a, `\nundoing +1 of 2 undos left \("charge"\)\nfailed undo +ship: .*the van has left`,
		a.run(0, "job status "+job))
	a.next().Undo("charge")

	status := a.run(0, "job status "+job)
	require.Regexp(a, `(?s)^state +dead_lettered.*\nship +undo +failed .*\ncharge +undo +completed `, status)
	require.NotRegexp(a, `\nundoing `, status)
	require.Regexp(a, `(?s)1. undo_failed: .*"ship".*the van has left.*2. job_ended`, a.run(0, "why --job "+job))
}
