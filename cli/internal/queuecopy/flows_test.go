package queuecopy_test

import (
	"net/http"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/engine"
	"waggle/internal/testkit"
)

// settleTask acks the one job that is ready, and returns its task.
func (p pair) settleTask(side *engine.Engine, status client.AckStatus) string {
	request := client.PopRequest{Queue: p.queue, Group: "tasks", Delivery: client.PerKey, Batch: 10, Wait: true}
	got, err := side.Client().Pop(p.Context(), request)
	require.NoError(p, err)
	require.Len(p, got.Messages, 1)

	ack := got.Messages[0].Ack()
	ack.Status = status
	_, err = side.Client().Ack(p.Context(), "tasks", ack)
	require.NoError(p, err)
	return got.Messages[0].Headers["waggle-task"]
}

func anAppMovesOnceItsFlowsHaveEnded(p pair) {
	ctx, from, to := p.Context(), p.source.Client(), p.target.Client()
	submit := func(c *client.Client, id, queue string) {
		stage := client.PlannedStage{Jobs: []client.PlannedJob{{Queue: queue}}}
		_, _, err := c.SubmitFlow(ctx, client.FlowPlan{ID: id, Stages: []client.PlannedStage{stage}})
		require.NoError(p, err)
	}
	await := func(c *client.Client, state client.FlowState) {
		flow, err := c.AwaitFlow(ctx, "album", testkit.Timeout)
		require.NoError(p, err)
		require.Equal(p, state, flow.State)
	}
	_, err := from.DeclareApp(ctx, "app")
	require.NoError(p, err)
	submit(from, "album", p.queue)
	submit(from, "unrelated", "app.low")

	q := p.newCopy()
	require.ErrorContains(p, q.Check(ctx), `running flow "album"`)
	require.NoError(p, q.Pass(ctx))
	_, err = q.Finish(ctx)
	require.ErrorContains(p, err, `running flow "album"`)

	p.settleTask(p.source, client.DeadLetter)
	await(from, client.FlowFailed)
	_, err = q.Finish(ctx)
	require.ErrorContains(p, err, `failed flow "album"`)

	_, err = from.CancelFlow(ctx, "album")
	require.NoError(p, err)
	unique := client.UniqueJob{Queue: p.queue, Unique: "a", Headers: map[string]string{"waggle-task": "resize"}}
	_, _, err = from.SubmitUnique(ctx, unique)
	require.NoError(p, err)
	p.complete(p.newCopy())

	warnings, err := to.DeclareApp(ctx, "app")
	require.NoError(p, err)
	require.Empty(p, warnings)
	require.Equal(p, "resize", p.settleTask(p.target, client.Completed))
	submit(to, "album", p.queue)
	p.settleTask(p.target, client.Completed)
	await(to, client.FlowCompleted)

	_, duplicate, err := to.SubmitUnique(ctx, unique)
	require.NoError(p, err)
	require.False(p, duplicate)
}

func aSourceWithoutFlowsIsCopied(p pair) {
	reversed := pair{p.T, p.target, p.source, p.queue}
	p.pushNumbers(p.source, "p", 0, 1, noKey)

	for status, body := range map[int]string{
		http.StatusNotFound:  `{"error":"Not Found","code":"no_such_route"}`,
		http.StatusForbidden: `{"error":"Insufficient permissions"}`,
	} {
		q := p.newCopy()
		q.From = reversed.copyThrough(func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path != "/api/v1/flows" {
				return false
			}
			http.Error(w, body, status)
			return true
		}).To
		p.complete(q)
	}
}

func aPausedTaskStaysPaused(p pair) {
	ctx, from := p.Context(), p.source.Client()
	_, err := from.DeclareApp(ctx, "paused")
	require.NoError(p, err)
	_, err = from.Admin().PauseTask(ctx, "paused", "charge")
	require.NoError(p, err)
	for _, task := range []string{"charge", "resize"} {
		job := client.Item{Queue: p.queue, Headers: map[string]string{"waggle-task": task}, Payload: []byte("{}")}
		_, err = from.Push(ctx, []client.Item{job})
		require.NoError(p, err)
	}

	p.complete(p.newCopy())
	require.Equal(p, "resize", p.settleTask(p.target, client.Completed))
}
