package cli_test

import (
	"strings"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
)

// submitFlow starts a flow with a stage for each task. Its ID is the queue's name.
func (a taskApp) submitFlow(tasks ...string) {
	plan := client.FlowPlan{ID: a.queue, Name: "album"}
	for _, task := range tasks {
		job := client.PlannedJob{Queue: a.queue, Headers: map[string]string{"waggle-task": task}}
		plan.Stages = append(plan.Stages, client.PlannedStage{Jobs: []client.PlannedJob{job}})
	}
	_, _, err := a.client.SubmitFlow(a.Context(), plan)
	require.NoError(a, err)
}

func (a taskApp) awaitFlow(state client.FlowState) {
	a.Helper()
	flow, err := a.client.AwaitFlow(a.Context(), a.queue, testkit.Timeout)
	require.NoError(a, err)
	require.Equal(a, state, flow.State)
}

// followRemedy checks the flow's diagnosis, and runs the first command that it suggests.
func (a taskApp) followRemedy(pattern string) string {
	a.Helper()
	diagnosis := a.run(0, "why --flow QUEUE")
	require.Regexp(a, pattern, diagnosis)

	_, command, _ := strings.Cut(diagnosis, "`waggle ")
	command, _, _ = strings.Cut(command, "`")
	return a.run(0, command)
}

func explainsAndResumesAFlow(a taskApp) {
	a.followRemedy("no_such_flow")
	a.deadLetter("resize") // of no flow
	a.run(0, "queue pause QUEUE")
	a.submitFlow("resize", "publish")
	a.followRemedy("(?s)stage 1 of 2.*flow_waiting: .*resize at position 0.*queue_paused")

	a.settle(client.DeadLetter)
	a.awaitFlow(client.FlowFailed)
	require.Regexp(a, "album +failed +1/2 +2 ", a.run(0, "flow list --queue QUEUE --state failed"))
	require.NotContains(a, a.run(0, "flow list --queue QUEUE --state running"), "album")
	require.Regexp(a, `(?s)photo\n +at resize.*1 +1 +0 +0 +1 +resize.*dead_lettered`, a.run(0, "flow show QUEUE"))

	a.followRemedy(`flow_failed: .*"KeyError: photo"`)
	require.Equal(a, "resize", a.settle(client.Completed))
	require.Equal(a, "publish", a.settle(client.Completed))
	a.awaitFlow(client.FlowCompleted)
	require.Contains(a, a.run(0, "why --flow QUEUE"), "flow_completed")
	require.Contains(a, a.run(0, "flow cancel QUEUE"), "nothing was cancelled")
	require.Contains(a, a.run(0, "dlq list QUEUE"), "resize")
}

func cancelsAFlowThatCannotResume(a taskApp) {
	for _, wrong := range []string{"why", "why QUEUE --flow f", "flow list --state done", "flow list --limit 0"} {
		a.run(2, wrong)
	}
	a.run(1, "flow show QUEUE")

	a.submitFlow("resize", "publish")
	a.settle(client.DeadLetter)
	a.awaitFlow(client.FlowFailed)
	a.run(0, "dlq delete QUEUE")
	require.Contains(a, a.followRemedy("cannot resume"), "cancelled flow")
	require.Contains(a, a.run(0, "why --flow QUEUE"), "flow_cancelled")
}
