package why

import (
	"cmp"
	"context"
	"slices"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// task is a task with its unfinished jobs in the queue that was asked for.
type task struct {
	*client.TaskStatus
	here client.TaskBacklog
}

// findTasks adds the tasks of an app's group, and the task of the message that was asked for. It adds nothing if the
// broker cannot tell, as before `waggle migrate finalize`: the other reasons do not depend on it.
func (f *Facts) findTasks(ctx context.Context, cl *client.Client) {
	d := f.delivery
	if !isOfApp(d) || d.Pending == 0 && d.SuspendedJobs == 0 {
		return
	}
	f.findJob(ctx, cl)
	if d.Pending == 0 && f.asked.Partition != "" {
		return
	}

	app, _ := taskinfo.AppOf(d.Queue)
	list, err := cl.Admin().Tasks(ctx, client.TaskQuery{App: app})
	if err != nil {
		return
	}
	f.setTasks(list.Tasks)

	f.onlyTask = taskinfo.OwnerOf(f.asked.Partition)
	switch m := d.Message; {
	case m != nil && m.Open != nil:
		f.onlyTask = m.Open.Task
	case f.onlyTask == "" && f.job != nil && f.job.Details != nil:
		f.onlyTask = f.job.Details.Task
	}
	f.findLimitOfJob(ctx, cl)
}

// isOfApp reports whether the group is the one that runs the tasks of an app.
func isOfApp(d *client.Delivery) bool {
	_, isAppQueue := taskinfo.AppOf(d.Queue)
	return isAppQueue && d.Group == taskinfo.Group && d.Open != nil
}

// findJob adds the status of the message that was asked for. A suspended job outlasts its message in the log.
func (f *Facts) findJob(ctx context.Context, cl *client.Client) {
	d := f.delivery
	if f.asked.TransactionID == "" {
		return
	}

	job := client.JobRef{Queue: d.Queue, Group: d.Group, Partition: f.asked.Partition}
	if d.Message != nil {
		job.Offset = &d.Message.Offset
	} else {
		job.TransactionID = f.asked.TransactionID
	}
	f.job, _ = cl.DescribeJob(ctx, job) // nil after an error
}

// setTasks keeps the tasks that have jobs in the queue, those with the most queued ones first.
func (f *Facts) setTasks(all []client.TaskStatus) {
	for i := range all {
		for _, queue := range all[i].Queues {
			if queue.Queue == f.delivery.Queue {
				f.tasks = append(f.tasks, task{TaskStatus: &all[i], here: queue.TaskBacklog})
			}
		}
	}
	slices.SortStableFunc(f.tasks, func(a, b task) int { return cmp.Compare(b.here.Queued, a.here.Queued) })
}
