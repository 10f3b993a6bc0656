package browsertest_test

import (
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestDashboardLeadsToAFailingJobOfATaskWithALongName(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0]
	b, c := openTab(t, m.URL+"/ui/"), testkit.NewClient(t, m.URL)

	task := strings.Repeat("reconcile_w", 8)
	_, err := c.DeclareApp(ctx, "shop")
	require.NoError(t, err)
	limited := client.RegisteredTask{Name: task, Limit: &client.TaskRule{Concurrency: 10, By: "customer"}}
	registration := client.TaskRegistration{App: "shop", Worker: "w", Tasks: []client.RegisteredTask{limited}}
	_, err = c.RegisterTasks(ctx, registration)
	require.NoError(t, err)

	headers := map[string]string{taskinfo.TaskHeader: task, taskinfo.TagsHeader: `{"order":"1234"}`}
	job := client.PlannedJob{Queue: shopQueue, Headers: headers, Payload: []byte(`{"team":"R\u0026D"}`)}
	stage := client.PlannedStage{Jobs: slices.Repeat([]client.PlannedJob{job}, 30)}
	_, _, err = c.SubmitFlow(ctx, client.FlowPlan{ID: "f", Stages: []client.PlannedStage{stage}})
	require.NoError(t, err)
	for _, delay := range []time.Duration{0, 0, 0, time.Hour} {
		failTask(t, c, delay)
	}
	settleTasks(t, c, client.DeadLetter, 1)

	for _, page := range []string{
		"", "tasks", "task?app=shop&task=" + url.QueryEscape(task), "jobs", "flow?flow=f", "dead-letters",
		"group?queue=shop.normal&group=tasks",
	} {
		b.open(page)
		b.shows(task)
		assert.Empty(t, b.evaluate(offScreen), "all columns are in view")
	}

	b.open("")
	b.click("task " + task + " of app shop has 1 failing job, with up to 4 failed attempts")
	b.shows(`Waits for retry\s+{"team":"R&D"}`)
	b.click("order=1234")
	b.fill("tag", "order=1234 ")
	b.fill("state", "failing")
	b.click("Search")
	b.click(b.evaluate(`document.querySelector("td a").textContent`))
	b.shows(`"team": "R&D"`)
	b.click("Cancel job")
	b.shows("Job of task " + task)
	b.checkAccessibility()
}

// failTask fails an attempt of the next job.
func failTask(t *testing.T, c *client.Client, delay time.Duration) {
	request := client.PopRequest{Queue: shopQueue, Group: "tasks", Delivery: client.PerKey, Batch: 1, Wait: true}
	got, err := c.Pop(t.Context(), request)
	require.NoError(t, err)

	ack := got.Messages[0].Ack()
	ack.Status, ack.DelayMs = client.AckFailed, new(delay.Milliseconds())
	_, err = c.Ack(t.Context(), "tasks", ack)
	require.NoError(t, err)
}
