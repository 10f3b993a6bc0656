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
	app, isOfApp := taskinfo.AppOf(d.Queue)
	if !isOfApp || d.Group != taskinfo.Group || d.Open == nil || d.Pending == 0 {
		return
	}

	list, err := cl.Tasks(ctx, client.TaskQuery{App: app})
	if err != nil {
		return
	}
	f.setTasks(list.Tasks)

	f.onlyTask = taskinfo.OwnerOf(f.asked.Partition)
	switch m := d.Message; {
	case m != nil && m.Open != nil:
		f.onlyTask = m.Open.Task
	case m != nil && f.onlyTask == "":
		job := client.JobRef{Queue: d.Queue, Group: d.Group, Partition: f.asked.Partition, Offset: &m.Offset}
		status, err := cl.DescribeJob(ctx, job)
		if err == nil && status.Details != nil {
			f.onlyTask = status.Details.Task
		}
	}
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
