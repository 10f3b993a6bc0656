package why

import (
	"fmt"
	"slices"

	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/domain/health"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/lib/readable"
)

// maxShownTasks bounds the held tasks that get a reason of their own.
const maxShownTasks = 10

// taskNamed returns nil if the task has no jobs in the queue, or if the broker does not list tasks.
func (f *Facts) taskNamed(name string) *task {
	at := slices.IndexFunc(f.tasks, func(t task) bool { return t.Task == name })
	if at < 0 {
		return nil
	}
	return &f.tasks[at]
}

// heldTask returns nil unless the task's jobs are held.
func (f *Facts) heldTask(name string) *task {
	t := f.taskNamed(name)
	if t == nil || t.here.Held == "" {
		return nil
	}
	return t
}

// heldTasks returns the held tasks that can have jobs among those that were asked for.
func (f *Facts) heldTasks() (held []*task) {
	isShared := f.asked.Partition != "" && f.onlyTask == ""
	if isShared && (f.delivery.Message != nil || f.delivery.Open.Counts.Ready == 0) {
		return nil
	}

	for i := range f.tasks {
		t := &f.tasks[i]
		if t.here.Held != "" && (f.onlyTask == "" || t.Task == f.onlyTask) {
			held = append(held, t)
		}
	}
	return held
}

// isSkipped reports whether the group leaves a partition unread because its whole task is held. A limit by an argument
// holds only some values, so the group reads such a task's jobs, except in the partition of a single value.
func (f *Facts) isSkipped(p *client.DeliveryPartition) bool {
	t := f.heldTask(taskinfo.OwnerOf(p.Partition))
	if t == nil {
		return false
	}
	return t.isHeldAsAWhole() || taskinfo.IsBulk(p.Partition)
}

// waitsForTask reports whether a reason of heldByTasks covers the partition's unread messages.
func (f *Facts) waitsForTask(p *client.DeliveryPartition) bool {
	name := taskinfo.OwnerOf(p.Partition)
	if f.delivery.Message != nil {
		name = f.onlyTask
	}
	return f.heldTask(name) != nil
}

// openOf estimates how many of a task's queued jobs are open messages: those that are not unread in its partitions.
func (f *Facts) openOf(t *task) int64 {
	open := t.here.Queued
	for i := range f.delivery.Partitions {
		if p := &f.delivery.Partitions[i]; taskinfo.OwnerOf(p.Partition) == t.Task {
			open -= unreadIn(p)
		}
	}
	return max(open, 0)
}

// heldOpenJobs sums openOf over the held tasks, and returns the task with most, or nil.
func (f *Facts) heldOpenJobs() (jobs int64, most *task) {
	var highest int64
	for _, t := range f.heldTasks() {
		open := f.openOf(t)
		jobs += open
		if open > highest {
			highest, most = open, t
		}
	}
	return jobs, most
}

// heldByTasks returns a reason for each task whose jobs are held.
func (f *Facts) heldByTasks() (reasons []Reason) {
	held := f.heldTasks()
	for _, t := range held[:min(len(held), maxShownTasks)] {
		reasons = append(reasons, f.taskReason(t))
	}
	if more := len(held) - maxShownTasks; more > 0 {
		reasons = append(reasons, Reason{
			Name: "more_tasks", Text: "the jobs of " + health.Counted(more, "more task") + " are held too.",
			Remedy: "`" + f.command("task list", []string{held[0].App}) + "` lists them.",
		})
	}
	return reasons
}

func (f *Facts) taskReason(t *task) Reason {
	jobs := health.Counted(t.here.Queued, "queued job")
	if t.here.QueuedIsMinimum {
		jobs = "at least " + jobs
	}

	r := Reason{
		Name: "task_" + string(t.here.Held), Messages: t.here.Queued, Remedy: f.taskRemedy(t),
		Text: fmt.Sprintf("task %s %s. It has %s in %s", t.Task, t.cause(), jobs, f.delivery.Queue),
	}
	if oldest := t.here.OldestQueuedAt; !oldest.IsZero() {
		r.Text += ", and the oldest has waited " + readable.Seconds(max(f.delivery.At.Sub(oldest), 0))
	}
	r.Text += "." + t.limitDetails()
	return r
}

// cause completes a sentence about a held task.
func (t *task) cause() string {
	switch t.here.Held {
	case client.TaskPaused:
		return "is paused"
	case client.TaskNoWorker:
		return "has no connected worker that knows it"
	case client.TaskOnHold, client.TaskAtConcurrency, client.TaskAtRate:
		return t.limitCause()
	}
	return "is held (" + string(t.here.Held) + ")" // by a rule of a later release
}

func (f *Facts) taskRemedy(t *task) string {
	switch t.here.Held {
	case client.TaskPaused:
		return "Run `" + f.command("task resume", []string{t.App + "." + t.Task}) + "`."
	case client.TaskNoWorker:
		return fmt.Sprintf("Start a worker of app %s that has this task, or correct the name that its senders use. "+
			"The jobs use no attempts meanwhile, but can be dead-lettered after a day. `%s` lists them.",
			t.App, f.command("job list", nil, flagWith("--app", t.App), flagWith("--task", t.Task), "--state queued"))
	case client.TaskOnHold, client.TaskAtConcurrency, client.TaskAtRate:
	}
	return f.limitRemedy(t)
}

// causeAmongTasks explains a stopped partition whose open messages mostly wait for a held task. It returns nothing if
// they do not.
func (f *Facts) causeAmongTasks(stop *client.DeliveryStop) (cause, remedy string) {
	counts := stop.Counts
	most := max(counts.BehindKey, counts.RetryWait, counts.Leased, counts.Ready)

	var t *task
	switch {
	case most == counts.BehindKey && stop.Blocker != nil:
		if stop.Blocker.State == client.OpenReady {
			t = f.heldTask(stop.Blocker.Task)
		}
	case most == counts.Ready:
		t = f.heldTask(taskinfo.OwnerOf(stop.Partition))
		if t == nil {
			_, t = f.heldOpenJobs()
		}
	}
	if t == nil {
		return "", ""
	}

	cause = fmt.Sprintf("the held jobs of task %s, which %s", t.Task, t.cause())
	return cause, "Held jobs count towards maxOpen, unless they have no key, are in their task's own partition, and " +
		"are not over a limit by an argument. " + f.taskRemedy(t)
}

// postponedRemedy explains the delay of a task's job that a worker may have returned without a failure. It returns
// nothing for other messages.
func (f *Facts) postponedRemedy(m *client.OpenMessage) string {
	if m == nil || m.Task == "" || m.Attempt <= m.Failures+m.Expiries {
		return ""
	}

	lead := "No attempt of it has failed, so the retry settings are not the cause: "
	if m.Failures > 0 {
		lead = "Some of its attempts have failed, and others were postponed: "
	}
	name := show.ShellWord(m.Task)

	t := f.taskNamed(m.Task)
	switch {
	case t != nil && t.Workers > 0 && t.OlderWorkers == 0:
		return lead + "the handler of task " + name + " has snoozed it."
	case t != nil && t.Workers == 0 && t.OlderWorkers == 0:
		return lead + "it was snoozed or handed back, and no connected worker knows task " + name + ". Start one."
	}
	return lead + "either its handler has snoozed it, or a worker that does not know task " + name +
		" has handed it back. Check that a running worker has the task. With SDKs and brokers from 0.7.0 on, " +
		"after `waggle migrate finalize`, workers receive only their own tasks."
}
