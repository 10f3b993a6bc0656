package task

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// A handler that waits for a job lends its slot, but keeps its key and its places in its task's limits. These checks
// refuse a wait for a job that needs one of those. They know only the jobs that the run itself has submitted.

// blockage says that a job or flow cannot end before one run of a handler has. The zero value says nothing.
type blockage struct {
	handler *Delivery
	cause   string
}

// blockageOf takes the jobs that have just been submitted with the context.
func blockageOf(ctx context.Context, stages ...stagePlan) blockage {
	handler := Current(ctx)
	if handler == nil {
		return blockage{}
	}

	for _, stage := range stages {
		for _, job := range stage.jobs {
			if cause := handler.holdsBack(job); cause != "" {
				return blockage{handler: handler, cause: cause}
			}
		}
	}
	return blockage{}
}

// holdsBack returns what the handler holds that a new job needs, or "".
func (d *Delivery) holdsBack(job *draft) string {
	if job.task.app.name != d.definition.app.name {
		return ""
	}
	if job.key != "" && job.key == d.Key && taskinfo.Queue(job.task.app.name, string(job.priority)) == d.Queue {
		return "the handler's own key"
	}

	for _, limit := range d.definition.limits {
		isShared := job.task.name == d.Task || limit.Name != "" && slices.Contains(job.task.limits, limit)
		if isShared && limit.Concurrency == 1 && limit.By == "" {
			return fmt.Sprintf("the only place in the task's limit %q", cmp.Or(limit.Name, d.Task))
		}
	}
	return ""
}

// check returns an error if the context is that handler's.
func (b blockage) check(ctx context.Context) error {
	if b.handler == nil || b.handler != Current(ctx) {
		return nil
	}
	return fmt.Errorf("%w: the wait would never end, because it needs %s; use task.Run, which releases that",
		client.ErrInvalid, b.cause)
}

// checkNotOwn refuses a handler's wait for its own job, to which a unique submit can lead.
func checkNotOwn(ctx context.Context, job client.JobRef) error {
	handler := Current(ctx)
	if handler == nil || job.Queue != handler.Queue {
		return nil
	}

	isOwn := job.ID == handler.ID || job.ID == "" && job.TransactionID == handler.message.TransactionID
	if isOwn {
		return fmt.Errorf("%w: the wait would never end, because it is for the handler's own job; "+
			"check the handle's Duplicate", client.ErrInvalid)
	}
	return nil
}
