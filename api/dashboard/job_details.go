package dashboard

import (
	"cmp"
	"strconv"
	"strings"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// jobByHandle shows the job that the parameter "job" names. It may be delayed, and then has no offset.
func (v *visit) jobByHandle() {
	handle, err := v.client.Job(v.param("job"))
	if !v.ok(err) {
		return
	}
	job := handle.Ref()
	job.Group = cmp.Or(job.Group, queueMode)
	status, err := v.client.DescribeJob(v.ctx, job)
	if !v.ok(err) {
		return
	}

	// The rest of the page reads these parameters, which other links to it have in their address.
	v.r.Form.Set("queue", job.Queue)
	v.r.Form.Set("group", job.Group)
	if status.Offset != nil {
		v.findMessageOf(job, status)
	}

	place := client.JobRef{Queue: job.Queue, Group: job.Group, Partition: status.Partition, Offset: status.Offset}
	v.showJob(place, status)
}

// findMessageOf sets the parameters that lead to a job's message, if one of its IDs finds it. The ID
// in a handle may name only the job's place, so a list also passes the message's own.
func (v *visit) findMessageOf(job client.JobRef, status *client.JobStatus) {
	d, err := v.client.Delivery(v.ctx, client.DeliveryQuery{Queue: job.Queue, Partition: status.Partition})
	if err != nil || len(d.Partitions) != 1 { // an ended job can outlast its partition
		return
	}
	v.r.Form.Set("partitionId", d.Partitions[0].PartitionID)

	for _, id := range []string{v.param("id"), job.ID, job.TransactionID} {
		if id == "" {
			continue
		}
		offset, _, err := v.findInGroup(id)
		if err == nil && offset == *status.Offset {
			v.r.Form.Set("id", id)
			v.r.Form.Set("transactionId", id)
			return
		}
	}
}

// jobTarget returns the parameters by which an action finds the job.
func (v *visit) jobTarget(job client.JobRef) []string {
	if job.Offset == nil {
		return []string{"queue", job.Queue, "group", job.Group, "job", v.param("job")}
	}
	offset := strconv.FormatInt(*job.Offset, 10)
	return []string{"queue", job.Queue, "group", job.Group, "partition", job.Partition, "offset", offset}
}

// showJobDetails adds what the message of a task's job says. details may be nil.
func (v *visit) showJobDetails(queue string, details *client.JobDetails) {
	if details == nil {
		return
	}

	v.Title = "Job of " + visible(details.Task)
	for i := range v.Menu {
		v.Menu[i].Current = v.Menu[i].Href == href("tasks")
	}

	s := v.section("Task", "Field", "Value")
	s.addTask(queue, details.Task)
	s.addTags(queue, details.Tags)
	s.addFlow(details.Flow)

	arguments := v.section("Arguments")
	if details.ArgumentsOmitted {
		arguments.Empty = "They exceed 64 KiB, or cannot be read. The message's page has the whole payload."
	} else {
		arguments.Code = visible(indented(details.Arguments))
	}
}

// addTaskHeaders adds the task, tags and flow of a message that has them.
func (s *section) addTaskHeaders(queue string, headers map[string]string) {
	s.addTask(queue, headers[taskinfo.TaskHeader])
	s.addTagHeader(queue, headers)
	if flow, _, found := strings.Cut(headers[taskinfo.FlowHeader], "/"); found {
		s.addFlow(flow)
	}
}

func (s *section) addTask(queue, task string) {
	app, isOfApp := taskinfo.AppOf(queue)
	switch {
	case task == "":
	case isOfApp:
		s.add(text("Task"), link(visible(task), taskHref(app, task)))
	default:
		s.add(text("Task"), text(visible(task)))
	}
}

func (s *section) addTagHeader(queue string, headers map[string]string) {
	tags, err := taskinfo.ParseTags(headers[taskinfo.TagsHeader])
	if err == nil { // otherwise it is shown only among the headers
		s.addTags(queue, tags)
	}
}

func (s *section) addTags(queue string, tags map[string]string) {
	_, isOfApp := taskinfo.AppOf(queue)
	if isOfApp && len(tags) > 0 {
		s.add(text("Tags"), tagLinks(tags))
	}
}

func (s *section) addFlow(id string) {
	if id != "" {
		s.add(text("Flow"), flowLink(id, id))
	}
}
