package dashboard_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestDashboardShowsStepsAndWaits(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.StartCluster(t, database, 1)[0]

	for app, test := range map[string]func(operator, string){
		"shop": signalsAJob, "long": shortensALongTimeLine, "family": leadsToAChild, "again": restartsAJob,
	} {
		t.Run(app, func(t *testing.T) {
			o := operator{T: t, broker: m, client: testkit.NewClient(t, m.URL), database: database}
			_, err := o.client.DeclareApp(t.Context(), app)
			require.NoError(t, err)
			o.push(taskJob(app, "checkout", 1, "order", "1"))
			test(o, app)
		})
	}
}

func (o operator) nextRun(app string) testkit.JobRun {
	o.Helper()
	return testkit.NextJobRun(o, o.client, app+".normal")
}

// action returns the address of a page's button, in the form that submit takes.
func (o operator) action(page, label string) string {
	o.Helper()
	return strings.TrimPrefix(o.link(page, label), "do?action=")
}

func signalsAJob(o operator, app string) {
	const name = `<b>&paid`
	assert.NotContains(o, o.read("tasks?search=shop"), "Suspended")
	run := o.nextRun(app)
	run.Step("charge", `"ch_1"`)
	run.Suspend(stepinfo.KindSignal, name, time.Hour)

	assert.Regexp(o, "Running Suspended .* checkout Waiting 0 0 1 ", o.read("tasks?search=shop"))
	assert.Contains(o, o.read("task?app=shop&task=checkout"), "Running 0 Suspended 1")
	list := o.link("task?app=shop&task=checkout", "Suspended jobs")
	assert.Regexp(o, "checkout Suspended .* until 2", o.read(list))

	job := o.link(list, createdLink)
	assert.Regexp(o, `State Suspended .*Deadline .*waits for the signal "<b>&paid"`, o.read(job))
	assert.Regexp(o, `charge step completed [-\d: ]+ 120ms "ch_1" <b>&paid signal waiting .* until 2`, o.read(job))
	assert.NotContains(o, testkit.Call(o, http.MethodGet, o.broker.URL+"/ui/"+job, "").Body, "<b>")

	send := o.action(job, "Send signal")
	assert.Contains(o, o.submit(400, send, "value", "text"), "not valid JSON")
	o.submit(200, send, "value", `{"ok": true}`)
	assert.Contains(o, o.submit(409, send, "value", "2"), "the first one wins")
	assert.JSONEq(o, `{"ok":true}`, string(o.nextRun(app).Wait(stepinfo.KindSignal, name, time.Hour).Value))
	assert.NotContains(o, o.read(job), "Send signal")
}

func shortensALongTimeLine(o operator, app string) {
	run := o.nextRun(app)
	for i := range 30 {
		run.Step(fmt.Sprint("part-", i), "null")
	}
	run.Suspend(stepinfo.KindSleep, "rest", time.Hour)
	job := o.link("jobs?app=long", createdLink)

	assert.Regexp(o, "The latest 25 of 31 steps and waits .* Value part-6 ", o.read(job))
	assert.Regexp(o, "All 31 steps and waits .* Value part-0 ", o.read(o.link(job, "Show all")))

	o.submit(200, o.action(job, "Cancel job"))
	assert.Regexp(o, "State Cancelled .* rest sleep abandoned", o.read(job))
}

func leadsToAChild(o operator, app string) {
	child := o.nextRun(app).Suspend(stepinfo.KindRun, "ship", 0).Flow
	item := taskJob(app, "pack", 1, "order", "1")
	planned := client.PlannedJob{Queue: item.Queue, Payload: item.Payload, Headers: item.Headers}
	plan := client.FlowPlan{ID: child, Stages: []client.PlannedStage{{Jobs: []client.PlannedJob{planned}}}}
	_, _, err := o.client.SubmitFlow(o.Context(), plan)
	require.NoError(o, err)
	o.nextRun(app).Suspend(stepinfo.KindSignal, "packed", time.Hour)

	parent := o.link("jobs?app=family&task=checkout", createdLink)
	flow := o.link(parent, "ship")
	assert.Equal(o, "flow?flow="+url.QueryEscape(child), flow)
	assert.Regexp(o, `Waiting for pack .* Suspended .*waits for the signal "packed" Send signal`, o.read(flow))
}

func restartsAJob(o operator, app string) {
	const restart = "restart from the beginning"
	fail := func() (testkit.JobRun, string) {
		run := o.nextRun(app)
		run.Step("charge", "1")
		run.End(client.DeadLetter)
		letters, err := o.client.DeadLetters(o.Context(), client.DeadLetterQuery{Queue: "again.normal"})
		require.NoError(o, err)
		return run, letters[0].ID
	}

	for _, form := range []string{"retry-job&selected=ID", "replay&selected=ID", "replay-all&queue=again.normal"} {
		run, letter := fail()
		o.submit(200, strings.Replace(form, "ID", letter, 1))
		assert.Len(o, run.StepNames(), 1, form)

		_, letter = fail()
		form = strings.Replace(form, "ID", letter, 1)
		assert.Contains(o, o.read("do?action="+form), restart)
		o.submit(200, form, "restart", restart)
		assert.Empty(o, run.StepNames(), form)
	}
}
