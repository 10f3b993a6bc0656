package explorer

import (
	"context"
	"encoding/json"
	"fmt"

	"waggle/client"
)

// retiredTask has no worker, so only `waggle task unlimit` removes its limit.
const retiredTask = "retired"

var limitToRemove = client.TaskRule{Concurrency: 1, Rate: 3}

// limitRemoval is what `waggle task unlimit` said it had removed, and the limit that the list showed afterwards.
type limitRemoval struct {
	task          string
	removed, left *client.TaskRule
}

// unlimitTask gives a task a limit, and removes it with the CLI.
func unlimitTask(t *turn) error {
	removal := limitRemoval{task: t.variant}
	registration := client.TaskRegistration{App: t.name, Worker: "explorer"}
	registration.Tasks = []client.RegisteredTask{{Name: removal.task, Limit: &limitToRemove}}
	if _, err := t.client.RegisterTasks(t.ctx, registration); err != nil {
		return err
	}

	output, err := t.command("", "task", "unlimit", t.name+"."+removal.task, "--json")
	if err != nil {
		return err
	}
	var result struct{ Removed *client.TaskRule }
	if err := json.Unmarshal([]byte(output), &result); err != nil {
		t.report(wrongLimit, "the command printed %q", output)
		return err
	}
	removal.removed = result.Removed

	list, err := t.client.Admin().Tasks(t.ctx, client.TaskQuery{App: t.name})
	if err != nil {
		return partly(err)
	}
	for i := range list.Tasks {
		if list.Tasks[i].Task == removal.task {
			removal.left = list.Tasks[i].Limit
		}
	}

	t.note("unlimit has removed %s from %s, and left %s", encode(removal.removed), removal.task, encode(removal.left))
	t.locked(func() {
		if !t.hasUnknownStep {
			t.limitRemovals = append(t.limitRemovals, removal)
		}
	})
	return nil
}

// checkLimitRemoval requires the command to name the limit, and the limit to be gone.
func (g *judge) checkLimitRemoval(r limitRemoval) {
	isNamed := r.removed != nil && *r.removed == limitToRemove
	workerWasFirst := r.removed == nil && r.task != retiredTask // it states its limits whenever it starts
	isRight := r.left == nil && (isNamed || workerWasFirst)
	if !isRight && !g.ever(rewinds) {
		g.report(wrongLimit, "%s lost %s, and has %s", r.task, encode(r.removed), encode(r.left))
	}
}

// observeActivity fails until the brokers have stored the completions that they cannot have lost.
func (q *sequence) observeActivity(ctx context.Context, c *client.Client) error {
	if !q.has(tasks) || !q.keepsIdentity {
		return nil // a broker of the round has no figures
	}

	q.reportedCompletions = 0
	for _, name := range list("run", otherTask) {
		activity, err := c.Admin().TaskActivity(ctx, client.TaskActivityQuery{App: q.name, Task: name})
		if err != nil {
			return err
		}
		for _, point := range activity.Points {
			q.reportedCompletions += point.Completed
		}
	}

	certain := len(filter(q.jobs, q.mustBeCounted))
	if q.reportedCompletions < int64(certain) {
		return fmt.Errorf("it has %d completions of at least %d", q.reportedCompletions, certain)
	}
	q.note("the activity has %d completions of at least %d", q.reportedCompletions, certain)
	return nil
}

// mustBeCounted reports whether a job has completed after the last outage, in a queue that still has its figures.
func (q *sequence) mustBeCounted(j *job) bool {
	if j.status == nil || j.status.State != client.JobCompleted || q.script.uses("delete-queue") {
		return false
	}
	completion := j.completion()
	return completion != nil && completion.began > q.countedFrom
}

// checkActivity requires a handler's success for each completion in the activity.
func (g *judge) checkActivity() {
	successes := 0
	for _, j := range g.jobs {
		successes += len(filter(j.runs, func(r *run) bool { return r.verdict.completes() }))
	}
	if g.reportedCompletions > int64(successes) {
		g.report(wrongFigures, "%d for %d successes", g.reportedCompletions, successes)
	}
}
