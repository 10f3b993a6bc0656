package dashboard_test

import (
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// taskJob returns a job of normal priority with one tag, as an SDK sends it.
func taskJob(app, task string, argument any, tag, value string) client.Item {
	payload, _ := json.Marshal(map[string]any{"order": argument})
	tags, _ := taskinfo.EncodeTags(map[string]string{tag: value})
	return client.Item{
		Queue: taskinfo.Queue(app, "normal"), Partition: taskinfo.Partition(task), Payload: payload,
		Headers: map[string]string{taskinfo.TaskHeader: task, taskinfo.TagsHeader: tags},
	}
}

func (o operator) register(app string, tasks ...client.RegisteredTask) {
	o.Helper()
	_, err := o.client.RegisterTasks(o.Context(), client.TaskRegistration{App: app, Worker: "w", Tasks: tasks})
	require.NoError(o, err)
}

func (o operator) push(items ...client.Item) {
	o.Helper()
	_, err := o.client.Push(o.Context(), items)
	require.NoError(o, err)
}

// link returns the address of a page's first link whose text matches.
func (o operator) link(page, label string) string {
	o.Helper()
	got := testkit.Call(o, http.MethodGet, o.broker.URL+"/ui/"+page, "")
	found := regexp.MustCompile(`href="\./([^"]*)"[^>]*>` + label + `</a>`).FindStringSubmatch(got.Body)
	require.NotNil(o, found, "no link %s in %s", label, got.Body)
	return html.UnescapeString(found[1])
}

// createdLink matches the first column of a list of jobs.
const createdLink = `\d{4}-[-\d :]+`

func TestDashboardShowsTasksAndTheirJobs(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.StartCluster(t, database, 1, "METRICS_FLUSH_MS=1s")[0]

	for app, test := range map[string]func(operator, string){
		"held": showsWhatHoldsATask, "figures": showsFiguresOfATask, "search": searchesJobs, "single": showsOneJob,
		"limits": showsLimits,
	} {
		t.Run(app, func(t *testing.T) {
			o := operator{T: t, broker: m, client: testkit.NewClient(t, m.URL), database: database}
			_, err := o.client.DeclareApp(t.Context(), app)
			require.NoError(t, err)
			test(o, app)
		})
	}
}

func showsWhatHoldsATask(o operator, app string) {
	o.push(taskJob(app, "mail", 1, "order", "1"), taskJob(app, "mail", 2, "order", "2"))
	o.age("held.normal")
	why := func() string { return o.command("why", "held.normal", "--group", "tasks") }
	const group, task = "group?queue=held.normal&group=tasks", "task?app=held&task=mail"

	assert.Contains(o, o.read("tasks?search=held"), " mail No worker 2 0 0 0 – – 0 ")
	assert.Contains(o, o.read(""), "task mail of app held has 2 queued jobs, and no connected worker knows it")
	assert.Contains(o, o.read(task), "Start a worker that has the task")
	assert.Regexp(o, "State Behind .* Deliveries are blocked .* task mail has no connected worker", o.read(group))
	assert.Contains(o, why(), "1. task_no_worker: task mail")
	assert.NotContains(o, why(), "no_consumer")

	o.submit(200, "pause-task&app=held&task=mail")
	assert.Regexp(o, "Resume .*State Paused Queued 2 ", o.read(task))
	assert.Regexp(o, "State Keeping up .* task mail is paused", o.read(group))
	assert.NotContains(o, o.read(""), "of app held")
	assert.NotContains(o, o.read(""), "of queue held.normal")
	assert.Contains(o, why(), "waggle task resume held.mail")

	page, err := o.client.ListJobs(o.Context(), client.JobQuery{App: app})
	require.NoError(o, err)
	assert.Contains(o, o.command("why", "--job", page.Rows[0].Job), "1. task_paused: task mail")

	o.submit(200, "resume-task&app=held&task=mail")
	o.register(app, client.RegisteredTask{Name: "mail", Limit: &client.TaskRule{Concurrency: 1}})
	o.pop("held.normal", taskinfo.Group)
	assert.Contains(o, o.read("tasks?search=held"), " mail At its limit 1 1 ")
	assert.Contains(o, why(), "task mail is at its limit of 1 job at a time")
}

func showsFiguresOfATask(o operator, app string) {
	o.push(taskJob(app, "bill", 1, "order", "1"), taskJob(app, "bill", 2, "order", "2"))
	for _, status := range []client.AckStatus{client.Completed, client.DeadLetter} {
		ack := o.pop("figures.normal", taskinfo.Group).Messages[0].Ack()
		ack.Status = status
		o.ack(taskinfo.Group, ack)
	}

	testkit.Eventually(o.T, "the broker has stored its figures", func() bool {
		return regexp.MustCompile(` bill Idle 0 0 1 1 [\d.]+m?s `).MatchString(o.read("tasks?search=figures"))
	})
	page := o.read("task?app=figures&task=bill")
	assert.Contains(o, page, "Jobs: 1 completed, 1 failed")
	assert.Regexp(o, "Attempts per minute .*completed: 1", page)

	failed := o.link("task?app=figures&task=bill", "Failed jobs")
	assert.Contains(o, o.read(failed), `bill Dead-lettered {"order":2}`)
	assert.NotContains(o, o.read(failed), "Completed")
	assert.Contains(o, o.read(o.link(failed, createdLink)), "Dead letter Retry")
}

func searchesJobs(o operator, app string) {
	for i := range 30 {
		o.push(taskJob(app, "mail", i, "order", fmt.Sprint(i%10)))
	}
	o.push(taskJob(app, "bill", "needle", "order", "3"))
	rows := func(page string) int { return len(regexp.MustCompile(`{"order"`).FindAllString(o.read(page), -1)) }

	for filter, want := range map[string]int{
		"": 25, "task=bill": 1, "tag=order=3&tag=": 4, "tag=order=3&tag=team=a": 0, "contains=eedl": 1,
		"state=any&task=bill": 1, "state=running": 0, "since=2999-01-01T00:00": 0,
	} {
		assert.Equal(o, want, rows("jobs?app=search&"+filter), filter)
	}
	assert.Equal(o, 6, rows(o.link("jobs?app=search", "Next")))
	assert.Equal(o, 4, rows(o.link("jobs?app=search", "order=3")))

	for filter, want := range map[string]string{
		"tag=order": "name=value", "tag=a=1&tag=a=2": "each tag once",
		"since=soon": "Enter the time", "state=x": "state",
	} {
		got := testkit.Call(o, http.MethodGet, o.broker.URL+"/ui/jobs?app=search&"+filter, "")
		assert.Equal(o, http.StatusBadRequest, got.Status, filter)
		assert.Contains(o, pageError.FindString(got.Body), want, filter)
	}
}

func showsOneJob(o operator, app string) {
	delayed := taskJob(app, "remind", 7, "order", "7")
	delayed.Delay = time.Hour
	o.push(delayed)

	job := o.link("jobs?app=single&state=delayed", createdLink)
	assert.Regexp(o, `Job of remind .*State Delayed .*Tags order=7 Arguments { "order": 7 }`, o.read(job))
	page, err := o.client.ListJobs(o.Context(), client.JobQuery{App: app})
	require.NoError(o, err)
	assert.Contains(o, o.command("why", "--job", page.Rows[0].Job), "job_not_in_queue: the job is delayed")

	o.submit(200, "cancel-job&queue=single.normal&group=tasks&job="+page.Rows[0].Job)
	assert.Contains(o, o.read(job), "State Cancelled")

	item := taskJob(app, "pack", 8, "order", "8")
	planned := client.PlannedJob{Queue: item.Queue, Payload: item.Payload, Headers: item.Headers}
	plan := client.FlowPlan{ID: "parcel", Stages: []client.PlannedStage{{Jobs: []client.PlannedJob{planned}}}}
	_, _, err = o.client.SubmitFlow(o.Context(), plan)
	require.NoError(o, err)

	const details = `Task pack Tags order=8 Flow parcel `
	job = o.link("jobs?app=single&task=pack", createdLink)
	assert.Contains(o, o.read(job), details)
	assert.Contains(o, o.read(o.link("flow?flow=parcel", "Job")), details)
	assert.Contains(o, o.read(o.link(job, `[-0-9a-f]{36}`)), details, "the message's page")
}
