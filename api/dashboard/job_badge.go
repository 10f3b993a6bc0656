package dashboard

import (
	"cmp"
	"time"

	"waggle/api/frontend/taskhold"
	"waggle/client"
)

var jobBadges = map[client.JobState]cell{
	client.JobDelayed:      badge("Delayed", ""),
	client.JobUnread:       badge("Queued", ""),
	client.JobReady:        badge("Queued", ""),
	client.JobBehindKey:    badge("Behind its key", ""),
	client.JobRetryWait:    badge("Waits for retry", "warn"),
	client.JobLeased:       badge("Running", "blue"),
	client.JobSuspended:    badge("Suspended", ""),
	client.JobCompleted:    badge("Completed", "good"),
	client.JobDeadLettered: badge("Dead-lettered", "bad"),
	client.JobDropped:      badge("Dropped", "bad"),
	client.JobCancelled:    badge("Cancelled", ""),
	client.JobSettled:      badge("Settled", ""),

	// Only the jobs of flows have these states.
	client.JobWaiting: badge("Not started", ""),
	client.JobRunning: badge("Unfinished", ""),
	client.JobUnknown: badge("No outcome", "bad"),
}

// jobStates names the states of one page's jobs.
type jobStates struct {
	visit *visit
	holds *taskhold.Finder
}

func (v *visit) jobStates() jobStates {
	list := func(app string) (client.TaskList, error) { return v.listTasks(app, time.Minute) }
	return jobStates{visit: v, holds: taskhold.New(list)}
}

// badge shows what holds a queued job, if anything does. It does not show whether the group has read the job.
func (s jobStates) badge(job taskhold.Job) cell {
	if job.State == client.JobUnread || job.State == client.JobReady {
		paused := s.visit.paused()
		if paused.all || paused.groupMark(job.Queue, job.Group) != "" {
			return holdBadges[client.TaskPaused]
		}
	}
	if held, isKnown := holdBadges[s.holds.Of(job)]; isKnown {
		return held
	}

	shown := jobBadges[job.State]
	shown.Text = cmp.Or(shown.Text, string(job.State))
	return shown
}

func (s jobStates) ofFlowJob(job *client.FlowJob) cell {
	return s.badge(taskhold.Job{Queue: job.Queue, Group: job.Group, Task: job.Task, State: job.State})
}
