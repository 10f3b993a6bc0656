package dashboard_test

import (
	"net/url"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// overAPage is more rows than a page holds.
const overAPage = 30

func TestDashboardSaysWhereJobsStand(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.StartCluster(t, database, 1)[0]

	for app, test := range map[string]func(operator, string){
		"failing": showsFailingJobs, "stages": showsStatesOfAFlow, "reasons": showsWhyAJobWaits,
		"tags": findsJobsByTag, "letter": retriesAJobFromItsFlow, "escapes": showsJSONAsItWasWritten,
		"form": namesTheJobToCancel,
	} {
		t.Run(app, func(t *testing.T) {
			o := operator{T: t, broker: m, client: testkit.NewClient(t, m.URL), database: database}
			_, err := o.client.DeclareApp(t.Context(), app)
			require.NoError(t, err)
			test(o, app)
		})
	}
}

// settleNext ends the attempt of the app's next job.
func (o operator) settleNext(app string, status client.AckStatus, delay time.Duration) {
	o.Helper()
	ack := o.pop(app+".normal", taskinfo.Group).Messages[0].Ack()
	ack.Status, ack.Error = status, "card declined"
	if status != client.DeadLetter {
		ack.DelayMs = new(delay.Milliseconds())
	}
	o.ack(taskinfo.Group, ack)
}

// submitFlow starts a flow that is named after the app, with one stage.
func (o operator) submitFlow(app string, tasks ...string) {
	o.Helper()
	var stage client.PlannedStage
	for i, task := range tasks {
		item := taskJob(app, task, i, "order", "1")
		job := client.PlannedJob{Queue: item.Queue, Partition: "p", Payload: item.Payload, Headers: item.Headers}
		stage.Jobs = append(stage.Jobs, job)
	}

	plan := client.FlowPlan{ID: app, OnFailure: "continue", Stages: []client.PlannedStage{stage}}
	_, _, err := o.client.SubmitFlow(o.Context(), plan)
	require.NoError(o, err)
}

func (o operator) newestHandle(app, task string) string {
	o.Helper()
	page, err := o.client.ListJobs(o.Context(), client.JobQuery{App: app, Task: task})
	require.NoError(o, err)
	return page.Rows[0].Job
}

func showsFailingJobs(o operator, app string) {
	o.register(app, client.RegisteredTask{Name: "bill"})
	for i := range overAPage {
		o.push(taskJob(app, "bill", i, "order", "snoozed"))
		o.settleNext(app, client.Retry, time.Hour)
	}
	const task = "task?app=failing&task=bill"
	assert.Contains(o, o.read(task), "State Active", "a snooze is no failure")

	o.push(taskJob(app, "bill", "doomed", "order", "1"))
	o.settleNext(app, client.AckFailed, 0)
	assert.Contains(o, o.read(task), "State Retrying")
	assert.NotContains(o, o.read(""), "of app failing", "one failed attempt needs no attention")

	for _, delay := range []time.Duration{0, 0, 0, time.Hour} {
		o.settleNext(app, client.AckFailed, delay)
	}
	const finding = "task bill of app failing has 1 failing job, with up to 5 failed attempts"
	assert.Regexp(o, "State Failing .*Failing 1 .*"+finding, o.read(task))
	assert.Contains(o, o.read("tasks?search=failing"), " bill Failing 0 0 1 0 0 ")
	assert.Contains(o, o.command("task", "list", app), "1 failing, with up to 5 failed attempts")
	assert.Contains(o, o.command("job", "list", "--app", app, "--state", "failing"), "card declined")
	assert.Contains(o, o.command("job", "list", "--app", app, "--state", "failed"), "--state failing")

	for _, list := range []string{o.link("", finding), o.link(task, "Failing jobs"), o.link(task, "Failed jobs")} {
		page := o.read(list)
		assert.Regexp(o, `Waits for retry {"order":"doomed"} .*attempt 5, card declined`, page, list)
		assert.NotContains(o, page, "snoozed", list)
		assert.NotContains(o, page, "No job matches", list)
	}
}

func showsStatesOfAFlow(o operator, app string) {
	o.register(app, client.RegisteredTask{Name: "work"}, client.RegisteredTask{Name: "held"})
	tasks := slices.Concat(slices.Repeat([]string{"work"}, 5), slices.Repeat([]string{"held"}, overAPage))
	o.submitFlow(app, append(tasks, "lonely")...)
	o.submit(200, "pause-task&app=stages&task=held")

	o.pop("stages.normal", taskinfo.Group)
	o.nextRun(app).Suspend(stepinfo.KindSleep, "rest", time.Hour)
	o.settleNext(app, client.AckFailed, time.Hour)
	o.submit(200, "cancel-job&queue=stages.normal&group=tasks&partition=p&offset=3")
	testkit.Eventually(o.T, "the flow has recorded the cancellation", func() bool {
		flow, err := o.client.Flow(o.Context(), app)
		return err == nil && flow.Stages[0].Failed == 1
	})

	page := o.read("flow?flow=stages")
	assert.Contains(o, page, "Failed jobs 0 Cancelled jobs 1 ")
	assert.Contains(o, page,
		"0 of 36 completed 1 cancelled 1 no worker 30 paused 1 queued 1 running 1 suspended 1 waits for retry ")
	assert.Regexp(o, "0 work stages.normal Running .* 1 work stages.normal Suspended .* "+
		"2 work stages.normal Waits for retry card declined .* 5 held stages.normal Paused ", page)
	assert.NotContains(o, page, "1 failed")

	shown := o.command("flow", "show", app)
	assert.Regexp(o, `COMPLETED +FAILED +CANCELLED +TASKS\n1 +36 +35 +0 +0 +1 `, shown)
	assert.Regexp(o, `(?s)suspended +1\n.*held +stages.normal +paused +30\n.*lonely +stages.normal +no_worker +1`,
		shown)
}

func showsWhyAJobWaits(o operator, app string) {
	o.register(app, client.RegisteredTask{Name: "limited", Limit: &client.TaskRule{Concurrency: 1}},
		client.RegisteredTask{Name: "held"}, client.RegisteredTask{Name: "free"})
	o.push(slices.Repeat([]client.Item{taskJob(app, "limited", 1, "order", "1")}, overAPage)...)
	o.pop("reasons.normal", taskinfo.Group)
	o.submit(200, "pause-task&app=reasons&task=held")
	for _, task := range []string{"held", "lonely", "free"} {
		o.push(taskJob(app, task, 1, "order", "1"))
	}

	for task, want := range map[string]struct{ state, reason, held string }{
		"held":    {"Paused", "task held is paused", "paused"},
		"limited": {"At its limit", "task limited is at its limit of 1 job at a time", "concurrency"},
		"lonely":  {"No worker", "task lonely has no connected worker", "no_worker"},
	} {
		list := "jobs?app=reasons&task=" + task
		assert.Contains(o, o.read(list), task+" "+want.state+" ")
		page := o.read(o.link(list, createdLink))
		assert.Regexp(o, "State "+want.state+" .*"+want.reason, page)
		assert.Len(o, regexp.MustCompile(`It has \d+ queued`).FindAllString(page, -1), 1, "only its own task")
		assert.Regexp(o, "held +"+want.held, o.command("job", "status", o.newestHandle(app, task)))
	}

	free := o.link("jobs?app=reasons&task=free", createdLink)
	assert.Contains(o, o.read(free), "State Queued ")
	o.submit(200, "pause&queue=reasons.normal")
	assert.Regexp(o, "State Paused .*waggle queue resume reasons.normal", o.read(free))
}

func findsJobsByTag(o operator, app string) {
	_, err := o.client.DeclareApp(o.Context(), "children")
	require.NoError(o, err)
	delayed := taskJob(app, "remind", 1, "parcel", "77")
	delayed.Delay = time.Hour
	o.push(delayed, taskJob("children", "child", 2, "parcel", "77"), taskJob(app, "padded", 3, "parcel", "77 "))
	o.submit(200, "cancel-job&queue=tags.normal&group=tasks&job="+o.newestHandle(app, "remind"))
	o.push(slices.Repeat([]client.Item{taskJob(app, "other", 4, "parcel", "7")}, overAPage)...)

	searches := []string{o.link("jobs?app=children", "parcel=77")}
	for _, tag := range []string{"parcel=77", "parcel=77 ", " parcel = 77"} {
		searches = append(searches, "jobs?tag=+&tag="+url.QueryEscape(tag))
	}
	for _, search := range searches {
		page := o.read(search)
		for _, want := range []string{"children child ", "tags padded ", `tags remind Cancelled {"order":1}`} {
			assert.Contains(o, page, want, search)
		}
		assert.NotContains(o, page, `{"order":4}`, search)
	}

	cancelled := o.read(o.link("jobs?app=tags+&state=cancelled", createdLink))
	assert.Regexp(o, "Job of remind .*State Cancelled .*Tags parcel=77", cancelled)
	assert.Regexp(o, `(?s)children.child .*tags.remind +normal +cancelled|tags.remind .*children.child `,
		o.command("job", "list", "--tag", "parcel=77 "))
}

func retriesAJobFromItsFlow(o operator, app string) {
	o.submitFlow(app, "bill")
	o.settleNext(app, client.DeadLetter, 0)

	job := o.link("flow?flow=letter", "Job")
	assert.Regexp(o, "Dead letter Retry .*Last error card declined", o.read(job))
	assert.Contains(o, o.read(o.link(job, "Dead letter")), "card declined")
	assert.Regexp(o, `dead letter +\d+\nlast error +card declined`,
		o.command("job", "status", o.newestHandle(app, "bill")))

	o.submit(200, o.action(job, "Retry"))
	assert.NotContains(o, o.read(job), "Dead letter Retry")
	o.pop("letter.normal", taskinfo.Group)
}

func showsJSONAsItWasWritten(o operator, app string) {
	item := taskJob(app, "mail", 1, "order", "1")
	item.Payload = []byte(`{"to":"R\u0026D <b> caf\u00e9 \u001b\u202e"}`)
	o.push(item)

	const want = `R&D <b> café \u001b\u202e`
	job := o.link("jobs?app=escapes", createdLink)
	for _, page := range []string{"jobs?app=escapes", job, o.link(job, `[-0-9a-f]{36}`)} {
		assert.Contains(o, o.read(page), want, page)
	}
	assert.Contains(o, o.command("job", "list", "--app", app), want)
	assert.Contains(o, o.command("job", "status", o.newestHandle(app, "mail")), want)
}

func namesTheJobToCancel(o operator, app string) {
	delayed := taskJob(app, "remind", "later", "order", "1")
	delayed.Delay = time.Hour
	o.push(delayed, taskJob(app, "mail", "now", "order", "2"))
	o.settleNext(app, client.AckFailed, time.Hour)

	for task, buttons := range map[string][]string{"remind": {"Cancel job"}, "mail": {"Cancel job", "Retry now"}} {
		job := o.link("jobs?app=form&task="+task, createdLink)
		for _, button := range buttons {
			form := o.read(o.link(job, button) + "&task=forged")
			assert.Regexp(o, "Job of task "+task+` in queue form.normal, with the arguments {"order":"\w+"}`, form)
			assert.NotRegexp(o, "offset|forged", form)
		}
	}
}
