package health

// TaskWorkerRemedy is for a task whose jobs wait for a worker.
const TaskWorkerRemedy = "Start a worker that has the task, or correct the name that its senders use. " +
	"Its jobs use no attempts meanwhile, but can be dead-lettered after a day. " +
	"`waggle task list` shows the workers of each task."

// TaskWithoutWorker is a task that is not paused, and that no connected worker receives.
type TaskWithoutWorker struct {
	// Tenant may be empty. App and Task name the task.
	Tenant, App, Task string
	// Queued counts its jobs that are due.
	Queued int64
}

// Check returns a finding if any job waits, and otherwise nil.
func (t TaskWithoutWorker) Check() *Finding {
	if t.Queued == 0 {
		return nil
	}
	return finding("task-without-worker", asTenant(TaskWorkerRemedy, t.Tenant),
		"task %s of app %s%s has %s, and no connected worker knows it",
		t.Task, t.App, OfTenant(t.Tenant), Counted(t.Queued, "queued job"))
}
