package explorer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"waggle/client"
	"waggle/client/outbox"
	"waggle/client/task"
	"waggle/internal/domain/jobinfo"
)

// The task "run" has the sequence's main worker. Only a second worker knows otherTask.
const otherTask = "other"

// orderTag is the tag that lists look for. Its value has the job's marker, which is secret in an encrypted queue.
const orderTag = "order"

func submitOtherTask(t *turn) error {
	_, err := t.submitAs(otherTask, t.newJob(""))
	return err
}

// submitBothTasks sends jobs of both workers, whose key must keep them in order.
func submitBothTasks(t *turn) error {
	first := t.newJob(theKey)
	if _, err := t.submitAs(otherTask, first); err != nil {
		return err
	}
	t.locked(func() { t.settle(t.sending, accepted) })

	second := t.newJob(theKey)
	second.sent.begin = t.site.now()
	_, err := t.submit(second)
	return err
}

func submitTagged(t *turn) error {
	j := t.newJob("")
	j.tagged = true
	_, err := t.submit(j, task.WithTag(orderTag, j.payloadMarker()))
	return err
}

func submitDelayedInTransaction(t *turn) error {
	j := t.newJob("")
	j.late = true

	conn, err := pgx.Connect(t.ctx, t.site.database.URL)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(context.Background()) }()

	app := task.NewApp(t.name, task.Config{Client: t.client, Logger: silent})
	run := outbox.ForTask(task.Remote[arguments, string](app, "run"))
	return pgx.BeginFunc(t.ctx, conn, func(tx pgx.Tx) error {
		topic := task.WithHeader("waggle-topic", j.topic())
		return run.Send(t.ctx, tx, j.arguments(smallPayload), topic, task.WithDelay(delay))
	})
}

// taskLimits are the variants of the row task-limit. All jobs differ in their marker, and lack the argument region.
var taskLimits = map[string]*client.TaskRule{
	"concurrency": {Concurrency: 1},
	"rate":        {Rate: 4},
	"by-marker":   {Concurrency: 1, Rate: 2, By: "marker"},
	"by-region":   {Concurrency: 2, By: "region"},
	"none":        nil,
}

// limitTask states a limit as a worker does. It lasts until the sequence's own worker starts again.
func limitTask(t *turn) error {
	registration := client.TaskRegistration{App: t.name, Worker: "explorer"}
	registration.Tasks = []client.RegisteredTask{{Name: "run", Limit: taskLimits[t.variant]}}
	_, err := t.client.RegisterTasks(t.ctx, registration)
	return err
}

func pauseTask(t *turn) (err error) {
	if t.variant == "true" {
		_, err = t.client.Admin().PauseTask(t.ctx, t.name, "run")
	} else {
		_, err = t.client.Admin().ResumeTask(t.ctx, t.name, "run")
	}
	return err
}

// resumeTask is part of the release of a sequence.
func (q *sequence) resumeTask(ctx context.Context, c *client.Client) error {
	if !q.script.uses("task-paused") {
		return nil
	}

	_, err := c.Admin().ResumeTask(ctx, q.name, "run")
	if errors.Is(err, client.ErrUnsupported) || errors.Is(err, client.ErrConflict) {
		return nil // the cluster is too old to have paused it
	}
	return err
}

// checkTaskWhy requires `waggle why` to name a paused task whose jobs wait.
func (q *sequence) checkTaskWhy(ctx context.Context, c *client.Client) error {
	if !q.script.uses("task-paused") || q.site.setup.needsPrevious {
		return nil
	}
	list, err := c.Admin().Tasks(ctx, client.TaskQuery{App: q.name})
	holdsJobs := func(status client.TaskStatus) bool {
		return slices.ContainsFunc(status.Queues, func(in client.TaskQueueStatus) bool {
			return in.Queue == q.queue && in.Held == client.TaskPaused && in.Queued > 0
		})
	}
	if err != nil || !slices.ContainsFunc(list.Tasks, holdsJobs) {
		return err
	}

	answer, err := q.why(ctx)
	if !strings.Contains(answer, `_paused"`) {
		return errors.Join(err, fmt.Errorf("it names no paused task: %s", answer))
	}
	return nil
}

// observeList asks for each tagged job by its tag.
func (q *sequence) observeList(ctx context.Context, c *client.Client) error {
	if q.site.setup.needsPrevious {
		return nil // a broker without the route may still run
	}

	app := task.NewApp(q.name, task.Config{Client: c, Logger: silent})
	for _, j := range filter(q.jobs, func(j *job) bool { return j.tagged }) {
		j.listed = []client.ListedJob{}
		for row, err := range app.Jobs(ctx, task.JobFilter{Tags: map[string]string{orderTag: j.payloadMarker()}}) {
			if err != nil {
				return err
			}
			j.listed = append(j.listed, row.ListedJob)
			q.note("%s is listed as %s, which is %s", j.marker, row.ID, row.State)
		}
	}
	return nil
}

// checkListed requires a list to show a job once, with a state that is true, for as long as its message is kept.
func (g *judge) checkListed(j *job) {
	if j.listed == nil {
		return
	}
	for i := range j.listed {
		if markerIn(j.listed[i].Arguments) != j.marker {
			g.report(wrongList, "the tag of %s finds %.80s", j.marker, j.listed[i].Arguments)
		}
		g.checkEnding(j, "the list", j.listed[i].State, nil)
	}

	mayBeGone := g.removesCompleted || g.may(loses|discards, j)
	switch {
	case len(j.listed) == 0 && j.outcome == accepted && !mayBeGone:
		g.report(wrongList, "%s is not listed", j.marker)
	case len(j.listed) > 1 && !g.may(duplicates, j):
		g.report(wrongList, "%s is listed %d times", j.marker, len(j.listed))
	}
}

// checkIdentity requires a replay to keep a job's idempotency key, and its handle to follow it.
func (g *judge) checkIdentity(j *job) {
	if !g.keepsIdentity {
		return
	}
	for _, r := range j.runs {
		if r.idempotencyKey == r.messageID && r.isCopy {
			g.report(changedKey, "%s, as %s", j.marker, r.messageID)
		}
	}

	hasRunAgain := j.completion() != nil && !j.isDeadLetter && !g.may(discards|forgets|repeats, j)
	if hasRunAgain && j.status != nil && j.status.State == client.JobDeadLettered {
		g.report(falseFailure, "%s has completed after its replay", j.marker)
	}
}

func isReplayedCopy(delivery *task.Delivery) bool {
	return delivery.Headers[jobinfo.ReplayOfHeader] != ""
}
