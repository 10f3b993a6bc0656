// Package taskhold tells the dashboard and the commands why a queued job is not delivered.
//
// A job's status says only where it stands in its group. Pauses, limits and workers belong to its task, so this package
// looks them up in the list of the app's tasks.
package taskhold

import (
	"slices"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// Job is a job, or several that are alike.
type Job struct {
	// Queue and Group name its consumer group.
	Queue, Group string
	// Task is empty for a message without one.
	Task string
	// State is that of its status.
	State client.JobState
}

// Finder serves one page or command. It lists each app's tasks at most once, and is not safe for concurrent use.
type Finder struct {
	list func(app string) (client.TaskList, error)
	apps map[string][]client.TaskStatus
}

// New returns a finder that gets the tasks of an app from list.
func New(list func(app string) (client.TaskList, error)) *Finder {
	return &Finder{list: list, apps: map[string][]client.TaskStatus{}}
}

// Of returns what holds a job that is otherwise ready. It is empty if no hold is known, as when the list has failed.
func (f *Finder) Of(job Job) client.TaskHold {
	app, isOfApp := taskinfo.AppOf(job.Queue)
	isReady := job.State == client.JobUnread || job.State == client.JobReady
	if !isOfApp || !isReady || job.Group != taskinfo.Group {
		return ""
	}

	tasks := f.tasksOf(app)
	at := slices.IndexFunc(tasks, func(t client.TaskStatus) bool { return t.Task == job.Task })
	if at < 0 {
		return ""
	}
	return holdIn(&tasks[at], job.Queue)
}

func (f *Finder) tasksOf(app string) []client.TaskStatus {
	if tasks, found := f.apps[app]; found {
		return tasks
	}

	list, err := f.list(app)
	if err != nil {
		list.Tasks = nil
	}
	f.apps[app] = list.Tasks
	return list.Tasks
}

func holdIn(task *client.TaskStatus, queue string) client.TaskHold {
	for i := range task.Queues {
		if here := &task.Queues[i]; here.Queue == queue && here.Queued > 0 {
			return here.Held
		}
	}

	// The list has not counted the job, which can lie far back in a shared partition.
	switch {
	case task.Paused && !task.PartlyPaused:
		return client.TaskPaused
	case task.Workers == 0 && task.OlderWorkers == 0 && task.Running == 0:
		return client.TaskNoWorker
	}
	return ""
}
