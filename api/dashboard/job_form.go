package dashboard

import (
	"fmt"
	"net/http"
	"strconv"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// nameJob heads the form of an action on one job with the job's task and arguments. The heading keeps the place of a
// message that has no task, or that cannot be read.
func (v *visit) nameJob() []field {
	job, err := v.jobOfForm()
	if err != nil {
		return nil
	}
	status, err := v.client.DescribeJob(v.ctx, job)
	if err != nil || status.Details == nil || status.Details.Task == "" {
		return nil
	}

	v.Subtitle = fmt.Sprintf("Job of task %s in queue %s", visible(status.Details.Task), visible(job.Queue))
	if job.Group != taskinfo.Group {
		v.Subtitle += " for group " + visible(groupName(job.Group))
	}
	if !status.Details.ArgumentsOmitted {
		v.Subtitle += ", with the arguments " + argumentsPreview(status.Details).Text
	}
	return nil
}

// jobOfForm returns the job that the parameters of jobTarget name.
func (v *visit) jobOfForm() (client.JobRef, error) {
	if v.param("job") == "" {
		offset, err := strconv.ParseInt(v.param("offset"), 10, 64)
		if err != nil {
			return client.JobRef{}, errNoJobSelected
		}
		return client.JobRef{
			Queue: v.param("queue"), Group: v.param("group"), Partition: v.param("partition"), Offset: &offset,
		}, nil
	}

	handle, err := v.client.Job(v.param("job"))
	if err != nil {
		return client.JobRef{}, err
	}

	// The form shows the queue and the group, so the handle must not name others.
	job := handle.Ref()
	job.Queue, job.Group = v.param("queue"), v.param("group")
	return job, nil
}

func (v *visit) cancelJob() error {
	job, err := v.jobOfForm()
	if err != nil {
		return err
	}

	state, err := v.client.CancelJob(v.ctx, job)
	if state == client.JobSettled {
		return refuse(http.StatusConflict, "Nothing was cancelled: the job has already ended.")
	}
	return err
}
