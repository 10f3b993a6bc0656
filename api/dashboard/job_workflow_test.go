package dashboard_test

import (
	"net/http"
	"net/url"
	"strings"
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

func TestDashboardSteersWorkflows(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.StartCluster(t, database, 1)[0]

	for app, test := range map[string]func(operator, string){
		"docs": sendsAMessage, "big": offersALargeResult, "undone": showsUndos,
	} {
		t.Run(app, func(t *testing.T) {
			o := operator{T: t, broker: m, client: testkit.NewClient(t, m.URL), database: database}
			_, err := o.client.DeclareApp(t.Context(), app)
			require.NoError(t, err)
			test(o, app)
		})
	}
}

// firstJobPage returns the address that names a task's first job by its place.
func firstJobPage(app, task string) string {
	return "job?group=tasks&offset=0&queue=" + app + ".normal&partition=" + url.QueryEscape(taskinfo.Partition(task))
}

func sendsAMessage(o operator, app string) {
	const topic = "<b>&note"
	o.push(taskJob(app, "review", 1, "order", "1"))
	run := o.nextRun(app)
	run.Receive("event", topic, "verdict")
	hour := time.Hour.Milliseconds()
	run.Request("again", client.StepRequest{Kind: stepinfo.KindSignal, Signal: "paid", TimeoutMs: &hour})
	run.SuspendFor("event", "again")

	job := firstJobPage(app, "review")
	assert.Regexp(o, `waits for a message on "<b>&note" or "verdict" Send message .*also waits for the signal "paid"`+
		`.* event receive <b>&note, verdict waiting .* again signal paid waiting`, o.read(job))
	assert.NotContains(o, testkit.Call(o, http.MethodGet, o.broker.URL+"/ui/"+job, "").Body, "<b>")
	assert.Contains(o, o.action(job, "Send signal"), "name=paid")

	send := o.action(job, "Send message")
	assert.Contains(o, o.read("do?action="+send), "Job of task review")
	assert.Contains(o, o.submit(400, send, "topic", topic, "value", "text"), "not valid JSON")
	assert.Contains(o, o.submit(400, send, "topic", ""), "The topic must have")
	o.submit(400, strings.Replace(send, "&queue=docs", "&queue=other", 1), "topic", topic)
	for range 2 {
		o.submit(200, send, "form", "one", "topic", topic, "value", `"<i>"`)
	}

	run = o.nextRun(app)
	assert.JSONEq(o, `{"topic":"<b>&note","value":"<i>"}`, string(run.Receive("event", topic, "verdict").Value))
	assert.Equal(o, stepinfo.Waiting, run.Receive("second", topic).State)
	assert.NotContains(o, testkit.Call(o, http.MethodGet, o.broker.URL+"/ui/"+job, "").Body, "<i>")
	testkit.Eventually(o.T, "the message is audited", func() bool {
		return strings.Contains(o.read("audit"), "job.send")
	})

	run.End(client.Completed)
	assert.NotContains(o, o.read(job), "Send message")
	assert.Contains(o, o.submit(409, send, "topic", topic), "ended")
}

func offersALargeResult(o operator, app string) {
	item := taskJob(app, "render", 1, "order", "1")
	planned := client.PlannedJob{Queue: item.Queue, Partition: item.Partition, Headers: item.Headers}
	plan := client.FlowPlan{ID: "large", Stages: []client.PlannedStage{{Jobs: []client.PlannedJob{planned}}}}
	_, _, err := o.client.SubmitFlow(o.Context(), plan)
	require.NoError(o, err)
	result := `"` + strings.Repeat("a", 500_000) + `"`
	o.nextRun(app).EndWith(client.Completed, result)

	job := firstJobPage(app, "render")
	assert.Contains(o, o.read(job), "It exceeds 64 KiB")
	downloaded := testkit.Call(o, http.MethodGet, o.broker.URL+"/ui/"+o.link(job, "Download"), "")
	assert.Len(o, downloaded.Body, len(result))
	testkit.Eventually(o.T, "the flow's page leaves the result out", func() bool {
		return strings.Contains(o.read("flow?flow=large"), "over 64 KiB")
	})
}

func showsUndos(o operator, app string) {
	o.push(taskJob(app, "checkout", 1, "order", "1"))
	run := o.nextRun(app)
	for _, name := range []string{"charge", "<b>ship"} {
		run.Request(name, client.StepRequest{Kind: stepinfo.KindStep, Undo: true})
	}
	run.EndWith(client.DeadLetter, "out of stock")
	o.nextRun(app).EndWith(client.DeadLetter, "<b>the van has left")

	job := firstJobPage(app, "checkout")
	assert.Regexp(o, `State Undoing .*1 of 2 undos left \("charge"\).*Failed undos.* <b>ship .*<b>the van has left`,
		o.read(job))
	assert.NotRegexp(o, "Cancel job|Send message", o.read(job))
	assert.NotContains(o, testkit.Call(o, http.MethodGet, o.broker.URL+"/ui/"+job, "").Body, "<b>")

	o.nextRun(app).Undo("charge")
	assert.Regexp(o, "State Dead-lettered .*Failed undos.* charge undo completed", o.read(job))
}
