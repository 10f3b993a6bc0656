package browsertest_test

import (
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestDashboardDrawsResumesAndCancelsAFlow(t *testing.T) {
	t.Parallel()
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0]
	b, c := openTab(t, m.URL+"/ui/"), testkit.NewClient(t, m.URL)
	submitAlbum(t, c)
	settleTasks(t, c, client.Completed, 7)
	settleTasks(t, c, client.DeadLetter, 2)
	testkit.Eventually(t, "the flow has all outcomes", func() bool {
		flow, err := c.Flow(t.Context(), "album-7")
		return err == nil && flow.Stages[1].Completed == 6 && flow.Stages[1].Failed == 2
	})

	b.open("flows?state=failed")
	b.checkPhoneLayout()
	b.click("album-7")
	b.shows(`(?s)6 of 11 completed\s+2 failed\s+3 (queued|no worker).*Not started.*Stopped by resize.*\n  at resize`)
	require.Empty(t, b.evaluate(`document.querySelector(".injected, #error")?.outerHTML ?? ""`))
	b.checkAccessibility()

	b.click("Dead letter")
	b.shows("1 found in 2 searched")
	b.click("resize")
	b.shows("2 found in 2 searched")
	b.click("Replay in bulk")
	b.shows(`task "resize"`)
	b.click("Replay in bulk")
	b.shows("0 found in 0 searched")

	_, err := c.Configure(t.Context(), client.Configuration{Queue: shopQueue, Options: map[string]any{"paused": true}})
	require.NoError(t, err)
	b.open("flow?flow=album-7")
	b.shows("(?s)Waiting for resize.*Run waggle queue resume shop.normal")
	b.click("tasks")
	b.shows("(?s)Open messages.*Task.*resize")

	b.open("flow?flow=album-7")
	b.click("Cancel flow")
	b.click("Cancel flow")
	b.shows(`(?s)The flow was cancelled.*State\s+Cancelled`)
}

const shopQueue = "shop.normal"

func submitAlbum(t *testing.T, c *client.Client) {
	stage := func(task string, count int) client.PlannedStage {
		job := client.PlannedJob{Queue: shopQueue, Headers: map[string]string{"waggle-task": task}}
		jobs := slices.Repeat([]client.PlannedJob{job}, count)
		for i := range jobs {
			jobs[i].Partition = strconv.Itoa(i)
		}
		return client.PlannedStage{Jobs: jobs}
	}

	_, err := c.DeclareApp(t.Context(), "shop")
	require.NoError(t, err)
	stages := []client.PlannedStage{stage("fetch", 1), stage("resize", 11), stage("publish", 1)}
	_, _, err = c.SubmitFlow(t.Context(), client.FlowPlan{ID: "album-7", Name: markup, Stages: stages})
	require.NoError(t, err)
}

func settleTasks(t *testing.T, c *client.Client, status client.AckStatus, count int) {
	request := client.PopRequest{Queue: shopQueue, Group: "tasks", Delivery: client.PerKey, Batch: 1, Wait: true}
	for range count {
		got, err := c.Pop(t.Context(), request)
		require.NoError(t, err)
		require.NotNil(t, got)

		ack := got.Messages[0].Ack()
		ack.Status = status
		if status == client.DeadLetter {
			ack.Error = "KeyError: " + markup + "\n  at resize (shop.py:7)\n  at run (worker.py:90)"
		}
		_, err = c.Ack(t.Context(), "tasks", ack)
		require.NoError(t, err)
	}
}
