package dashboard_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
)

// endJobs sends jobs of the task shop.mail, and ends them through a broker.
func (o operator) endJobs(through *testkit.Member, count int, status client.AckStatus) {
	o.Helper()
	o.client = testkit.NewClient(o, through.URL)
	for n := range count {
		o.push(taskJob("shop", "mail", n, "order", "1"))
		got, err := o.client.Pop(o.Context(), client.PopRequest{
			Queue: "shop.normal", Group: taskinfo.Group, Delivery: client.PerKey, Batch: 1, Wait: true,
		})
		require.NoError(o, err)

		ack := got.Messages[0].Ack()
		ack.Status = status
		o.ack(taskinfo.Group, ack)
	}
}

// The brokers' own interval for storing counts is an hour.
func TestJobsAreCountedAtOnceOrTheCountsStateTheirAge(t *testing.T) {
	t.Parallel()
	o, cluster := startOperator(t, 3)
	_, err := o.client.DeclareApp(t.Context(), "shop")
	require.NoError(t, err)
	const task, group = "task?app=shop&task=mail", "group?queue=shop.normal&group=tasks"

	o.endJobs(cluster[0], 2, client.Completed)
	o.endJobs(cluster[1], 3, client.Completed)
	assert.Regexp(t, ` mail \D+( 0)+ 5 0 `, o.read("tasks"))

	o.endJobs(cluster[2], 3, client.DeadLetter)
	assert.Contains(t, o.read(task), "Jobs: 5 completed, 3 failed")
	assert.Contains(t, o.read(""), "Dead letters 3 ")

	o.endJobs(cluster[1], 1, client.Completed)
	assert.Contains(t, o.read(group), "Jobs: 6 completed, 3 failed")

	o.endJobs(cluster[2], 1, client.Completed)
	assert.Regexp(t, `shop.mail( +0)+ +7 +3 `, o.command("task", "list"))

	const age = "up to 1h old"
	listTasks := func() string {
		process := testkit.StartProcess(t, nil, nil, "task", "list", "--url", o.broker.URL)
		require.Zero(t, process.ExitCode(t, time.Minute))
		return process.Log.String()
	}
	assert.NotContains(t, o.read("tasks")+o.read(task)+listTasks(), age)
	assert.Contains(t, o.read(group), "Connected workers: 0, "+age)
	for _, page := range []string{"", "queue?queue=shop.normal"} {
		assert.Contains(t, o.read(page), "Activity, "+age, page)
	}
	testkit.AwaitSQL(t, testkit.ConnectTo(t, o.database), "(select pass_at from waggle.statistics_pass) is not null")
	assert.Regexp(t, `Sizes are \d+s old`, o.read("queues"))
	assert.Regexp(t, `the figures are \d+s old`, o.read("queue?queue=shop.normal"))

	cluster[2].Kill()
	assert.Contains(t, o.read("tasks"), age)
	assert.Contains(t, o.read(task), "3 failed, "+age)
	assert.Contains(t, o.read(group), "0 retried, "+age)
	assert.Contains(t, listTasks(), age)
}
