package dashboard

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"waggle/api/frontend/taskhold"
	"waggle/client"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/lib/readable"
)

var cancellingBadge = badge("cancelling", "warn")

var errNoJobSelected = refuse(http.StatusBadRequest, "Select a job on the page of its group, message or dead letter.")

var dueLabels = map[client.JobState]string{client.JobLeased: "Lease ends", client.JobSuspended: "Deadline"}

var outcomeTones = map[string]string{"completed": "good", "failed": "bad", "dlq": "bad", "expired": "warn"}

// jobLink leads to a job's page. The target has its queue, group and partition, and its offset or dead letter. The IDs
// lead from there to its message and dead letter, and may be empty.
func jobLink(target []string, partitionID, id, transactionID string) cell {
	ids := []string{"partitionId", partitionID, "id", id, "transactionId", transactionID}
	return link("Job", href("job", slices.Concat(target, ids)...))
}

func (v *visit) job() {
	if v.param("job") != "" {
		v.jobByHandle()
		return
	}

	offset, err := v.jobOffset()
	if !v.ok(err) {
		return
	}
	job := client.JobRef{
		Queue: v.param("queue"), Group: v.param("group"), Partition: v.param("partition"), Offset: &offset,
	}
	status, err := v.client.DescribeJob(v.ctx, job)
	if v.ok(err) {
		v.showJob(job, status)
	}
}

// showJob takes the job's partition and offset, which are empty if it has not reached the log.
func (v *visit) showJob(job client.JobRef, status *client.JobStatus) {
	settings, err := v.groupSettings()
	if !v.ok(err) {
		return
	}

	v.showJobReasons(job, status)
	v.showUndos(status)
	v.showWaits(job.Queue, status)
	v.showJobDetails(job.Queue, status.Details)
	v.showJobState(job, status)
	v.showSteps(status)
	v.showJobHistory(job, status, settings.HistorySeconds > 0)

	s := v.section("Metadata", "Field", "Value")
	s.add(text("Queue"), queueLink(job.Queue))
	s.add(text("Group"), groupLink(job.Queue, job.Group))
	if job.Offset != nil {
		s.addFields(nil, []stat{{"Partition", job.Partition}, {"Offset", number(*job.Offset).Text}})
	}
	if id := v.param("transactionId"); id != "" {
		s.add(text("Message"), link(id, href("message",
			"partitionId", v.param("partitionId"), "id", cmp.Or(v.param("id"), id), "transactionId", id)))
	}
}

// jobOffset returns the offset in the address, or else that of the dead letter's message.
func (v *visit) jobOffset() (int64, error) {
	letter := v.param("letter")
	if letter == "" {
		offset, err := strconv.ParseInt(v.param("offset"), 10, 64)
		if err != nil || v.param("queue") == "" || v.param("group") == "" {
			return 0, errNoJobSelected
		}
		return offset, nil
	}

	offset, inGroup, err := v.findInGroup(v.param("transactionId"))
	if err != nil {
		return 0, err
	}
	if inGroup.DeadLetterID != letter {
		return 0, refuse(http.StatusNotFound, "The dead letter is gone, or a later message has its transaction ID. "+
			"Find the job on the Messages page.")
	}
	v.next = v.here("offset", strconv.FormatInt(offset, 10), "letter", "") // this address outlasts a replay
	return offset, nil
}

// findInGroup returns a message's offset, and its state in the page's group. That is zero if there is no such group.
func (v *visit) findInGroup(id string) (int64, messageInGroup, error) {
	name := []rune(v.param("group"))
	after := string(name[:max(len(name)-1, 0)]) // groups are listed by name
	for {
		page, err := get[messageGroups](v, "status/message",
			"partitionId", v.param("partitionId"), "id", id, "after", after, "limit", strconv.Itoa(pageSize))
		for _, g := range page.Groups {
			if g.Group == v.param("group") {
				return page.Offset, g, err
			}
		}
		if err != nil || page.NextAfter == "" {
			return page.Offset, messageInGroup{}, err
		}
		after = page.NextAfter
	}
}

// showJobReasons says why a queued job has not been delivered, as `waggle why --job` does.
func (v *visit) showJobReasons(job client.JobRef, status *client.JobStatus) {
	queued := []client.JobState{client.JobUnread, client.JobReady, client.JobBehindKey}
	if !slices.Contains(queued, status.State) {
		return
	}

	reasons, err := v.diagnoseJob(v.ctx, v.client, job)
	if v.permitted(err) {
		v.reasonTable("Why is it waiting?", reasons)
	}
}

func (v *visit) showJobState(job client.JobRef, status *client.JobStatus) {
	shown := taskhold.Job{Queue: job.Queue, Group: job.Group, State: status.State}
	if status.Details != nil {
		shown.Task = status.Details.Task
	}

	v.Stats = []stat{{"State", choose(status.Cancelling, "Cancelling", v.jobStates().badge(shown).Text)}}
	if status.Undoing {
		v.Stats[0].Value = "Undoing (" + strings.ToLower(v.Stats[0].Value) + ")"
	}
	if status.Attempt > 0 {
		v.Stats = append(v.Stats, stat{"Deliveries", number(status.Attempt).Text})
	}
	if !status.DueAt.IsZero() {
		label := cmp.Or(dueLabels[status.State], "Next attempt")
		v.Stats = append(v.Stats, stat{label, moment(&status.DueAt).Text})
	}
	if status.Reason != "" {
		v.section("Reason").Empty = jobinfo.Reason(status.Reason).Explain()
	}
	if status.LastError != "" {
		v.section("Last error").Code = visible(status.LastError)
	}

	if letter := status.DeadLetterID; letter != "" {
		retry := v.button("retry-job", "selected", letter).on(job.Queue)
		v.Buttons = append(v.Buttons, link("Dead letter", href("dead-letter", "id", letter)), retry)
	}

	target := v.jobTarget(job)
	if status.State == client.JobRetryWait {
		v.Buttons = append(v.Buttons, v.button("retry-message", target...))
	}
	v.Buttons = append(v.Buttons, v.messageButtons(status, "")...)
	if !status.State.Final() && !status.Cancelling && !status.Undoing {
		v.Buttons = append(v.Buttons, v.button("cancel-job", target...))
	}
}

func (v *visit) showJobHistory(job client.JobRef, status *client.JobStatus, recorded bool) {
	v.showResult(job, status)
	if string(status.Progress) != "null" {
		v.section("Progress").Code = visible(indented(status.Progress))
	}

	s := v.section("Attempts", "#Attempt", "Outcome", "Started", "Ended", "Duration", "Error").
		orElse("No attempt has ended within the group's historySeconds.", "")
	if !recorded {
		s.orElse("The group keeps no attempts, progress or results. Set historySeconds to record them.", "")
		s.Links = []cell{v.button("group-settings", "queue", job.Queue, "group", job.Group)}
	}

	for _, a := range slices.Backward(status.Attempts) {
		elapsed := a.EndedAt.Sub(a.StartedAt).Round(time.Millisecond)
		duration := choose(a.StartedAt.IsZero(), "", readable.Duration(elapsed))
		s.add(number(a.Attempt), badge(a.Outcome, outcomeTones[a.Outcome]), moment(&a.StartedAt), moment(&a.EndedAt),
			text(duration), errorTrace(a.Error))
	}
}
