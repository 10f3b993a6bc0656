package cli_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// runWithApps runs each test with an app of its name, on one broker that has an encryption key.
func runWithApps(t *testing.T, tests map[string]func(taskApp)) {
	database := pgtest.New(t, pgtest.Finalized()).URL
	url := testkit.StartCluster(t, database, 1, "WAGGLE_ENCRYPTION_KEY="+strings.Repeat("ab", 32))[0].URL

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			c := testkit.NewClient(t, url)
			_, err := c.DeclareApp(t.Context(), name)
			require.NoError(t, err)
			test(taskApp{testkit.Shell{T: t, URL: url}, c, name + ".normal", database})
		})
	}
}

func (a taskApp) submit(task string) {
	a.Helper()
	item := client.Item{Queue: a.queue, Headers: map[string]string{taskinfo.TaskHeader: task}, Payload: []byte("{}")}
	_, err := a.client.Push(a.Context(), []client.Item{item})
	require.NoError(a, err)
}

func (a taskApp) next() testkit.JobRun {
	a.Helper()
	return testkit.NextJobRun(a, a.client, a.queue)
}

// suspendedHandle returns that of the app's first suspended job.
func (a taskApp) suspendedHandle() string {
	a.Helper()
	app, _ := taskinfo.AppOf(a.queue)
	page, err := a.client.ListJobs(a.Context(), client.JobQuery{App: app, State: client.JobSuspended})
	require.NoError(a, err)
	require.NotEmpty(a, page.Rows)
	return page.Rows[0].Job
}

func TestOperatorsSeeSuspendedJobs(t *testing.T) {
	t.Parallel()
	runWithApps(t, map[string]func(taskApp){
		"shop": followsACheckout, "family": followsAChild, "signals": sendsSignals, "ended": cancelsASleep,
		"woken": explainsAWokenJob, "seeks": warnsOfASeek, "failed": explainsAFailedChild,
	})
}

func followsACheckout(a taskApp) {
	a.submit("checkout")
	require.NotContains(a, a.run(0, "task list shop"), "SUSPENDED")
	run := a.next()
	run.Step("charge", `"ch\u001b[2J"`)
	run.Suspend(stepinfo.KindSignal, "paid:1", time.Hour)
	job := a.suspendedHandle()

	require.Equal(a, 1, strings.Count(a.run(0, "job list --app shop"), "checkout"))
	require.Contains(a, a.run(0, "job list --app shop --state queued"), "no job")
	require.Regexp(a, `RUNNING +SUSPENDED .*\nshop.checkout +0 +0 +1 `, a.run(0, "task list shop"))

	status := a.run(0, "job status "+job)
	require.Regexp(a, `state +suspended\n(.*\n)*waits for +the signal "paid:1"\nuntil +2`, status)
	require.Regexp(a, `\ncharge +step +completed +\S+Z +120ms +"ch\\u001b\[2J"\n`, status)
	require.Regexp(a, `\npaid:1 +signal +waiting +\S+Z +- +\(until \S+Z\)\n`, status)

	whyMessage := "why QUEUE --group tasks --partition Default --transaction-id " + run.Message.TransactionID
	for _, command := range []string{"why --job " + job, whyMessage} {
		require.Regexp(a, `1. job_suspended: .*"paid:1".* times out at .*\n.*waggle signal shop paid:1 --url`,
			a.run(0, command))
	}
	require.Contains(a, a.run(0, "why QUEUE --group tasks"), "has 1 suspended job of task checkout")

	a.run(0, "task pause shop.checkout")
	a.run(0, "signal shop paid:1 42")
	testkit.Eventually(a.T, "the job to wake", func() bool {
		return strings.Contains(a.run(0, "job list --app shop --state queued"), "checkout")
	})
	require.Regexp(a, `RUNNING +COMPLETED .*\nshop.checkout +1 +0 `, a.run(0, "task list shop"))
	require.Regexp(a, "(?s)woken from a wait.*task_paused", a.run(0, "why --job "+job))
	require.Regexp(a, `\npaid:1 +signal +completed .* 42\n`, a.run(0, "job status "+job))
}

func followsAChild(a taskApp) {
	a.submit("checkout")
	child := a.next().Suspend(stepinfo.KindRun, "ship", 0).Flow
	parent := a.suspendedHandle()
	planned := client.PlannedJob{Queue: a.queue, Headers: map[string]string{taskinfo.TaskHeader: "pack"}}
	stage := client.PlannedStage{Jobs: []client.PlannedJob{planned}, Single: true}
	_, _, err := a.client.SubmitFlow(a.Context(), client.FlowPlan{ID: child, Stages: []client.PlannedStage{stage}})
	require.NoError(a, err)
	a.next().Suspend(stepinfo.KindSignal, "-it's packed", time.Hour)

	require.Regexp(a, `CHILD +FLOW\nship +`+child, a.run(0, "job status "+parent))
	require.Contains(a, a.run(0, "why --job "+parent), "waggle why --flow "+child)
	require.Regexp(a, `: suspended\nwhich waits for +the signal "-it's packed" until `, a.run(0, "flow show "+child))

	explained := a.run(0, "why --flow "+child)
	require.Regexp(a, "(?s)1. flow_waiting: .* is suspended until .*2. job_suspended", explained)
	require.Contains(a, explained, `-- family '-it'\''s packed'`)
	require.NotContains(a, explained, "3. ")
}

func sendsSignals(a taskApp) {
	require.Equal(a, "sent signal \"go\" to app signals\n", a.run(0, "signal signals go"))
	require.Contains(a, a.run(0, "signal signals go 2"), "nothing was changed")
	require.Contains(a, a.run(0, "signal signals go --json"), `"duplicate": true`)
	a.submit("wait")
	require.JSONEq(a, "null", string(a.next().Wait(stepinfo.KindSignal, "go", time.Hour).Value))

	require.Contains(a, a.run(0, "signal singals go"), "warning: app singals does not exist")
	require.Contains(a, a.run(2, "signal signals other text"), "VALUE is not valid JSON")
	require.Contains(a, a.Run(2, strings.Repeat("1", 5<<20), "signal signals other -f -"), "exceeds 4 MiB")
	require.Contains(a, a.run(2, "signal signals "+strings.Repeat("n", 257)), "NAME must have")
	require.Contains(a, a.run(2, "signal "+strings.Repeat("a", 121)+" go"), "APP must")
}

func cancelsASleep(a taskApp) {
	a.submit("remind")
	a.next().Suspend(stepinfo.KindSleep, "a-week", 7*24*time.Hour)
	job := a.suspendedHandle()
	require.Regexp(a, `the end of the sleep "a-week" at .*\n.*continues by itself`, a.run(0, "why --job "+job))

	require.Contains(a, a.run(0, "job cancel "+job), "cancelled")

	status := a.run(0, "job status "+job)
	require.Regexp(a, `\na-week +sleep +abandoned `, status)
	require.NotContains(a, status, "waits for")
}

func explainsAWokenJob(a taskApp) {
	a.submit("checkout")
	a.next().Suspend(stepinfo.KindSignal, "paid", time.Hour)
	job := a.suspendedHandle()
	a.run(0, "signal woken paid")

	run := a.next()
	require.Contains(a, a.run(0, "why --job "+job), "1. in_flight")

	ack := run.Message.Ack()
	ack.Status, ack.Error, ack.DelayMs = client.AckFailed, "no van", new(time.Hour.Milliseconds())
	_, err := a.client.Ack(a.Context(), taskinfo.Group, ack)
	require.NoError(a, err)
	require.Regexp(a, "1. retry_wait: .*no van", a.run(0, "why --job "+job))
}

func warnsOfASeek(a taskApp) {
	a.submit("remind")
	a.next().Suspend(stepinfo.KindSleep, "a-week", 7*24*time.Hour)
	for _, command := range []string{"why QUEUE --group tasks", "why QUEUE --group tasks --partition Default"} {
		require.Regexp(a, "waggle seek .* makes the group's suspended jobs dead letters", a.run(0, command))
	}

	require.Contains(a, a.run(0, "seek QUEUE --group tasks --to end"), "waggle dlq replay --queue seeks.normal")
	require.NotContains(a, a.run(0, "seek QUEUE --group tasks --to end"), "suspended")
	require.NotContains(a, a.run(0, "why QUEUE --group tasks"), "makes the group's suspended jobs")
}

func explainsAFailedChild(a taskApp) {
	a.submit("checkout")
	child := a.next().Suspend(stepinfo.KindRun, "ship", 0).Flow
	planned := client.PlannedJob{Queue: a.queue, Headers: map[string]string{taskinfo.TaskHeader: "pack"}}
	stage := client.PlannedStage{Jobs: []client.PlannedJob{planned}, Single: true}
	plan := client.FlowPlan{ID: child, Stages: []client.PlannedStage{stage}, Awaited: true}
	_, _, err := a.client.SubmitFlow(a.Context(), plan)
	require.NoError(a, err)
	a.next().End(client.DeadLetter)
	a.next().End(client.DeadLetter) // the parent, which the child's failure has woken

	require.Contains(a, a.run(0, "why --flow "+child), "replay the parent with --restart")
	require.Contains(a, a.run(0, "why QUEUE --group tasks"), "unless --restart")
}
