package dashboard

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"waggle/client"
)

var errNoFlowSelected = refuse(http.StatusBadRequest, "Select a flow on the Flows page.")

func (v *visit) flow() {
	if v.param("flow") == "" {
		v.ok(errNoFlowSelected)
		return
	}
	flow, err := v.client.DescribeFlow(v.ctx, v.param("flow"))
	if !v.ok(err) {
		return
	}

	selected, err := strconv.Atoi(v.param("stage"))
	if err != nil || selected < 0 || selected >= len(flow.Stages) {
		selected = flow.Stage
	}
	v.showFlowState(flow)
	states := v.jobStates()
	v.drawStages(flow, selected, states)
	v.showFlowObstacles(flow, states)
	v.flowJobs(flow, selected, states)

	s := v.section("Metadata", "Field", "Value")
	s.add(text("On failure"), text(flow.OnFailure))
	s.add(text("Created"), moment(&flow.CreatedAt))
	s.add(text("Ended"), moment(&flow.EndedAt))
	for _, queue := range flow.Queues {
		s.add(text("Queue"), queueLink(queue))
	}
}

func (v *visit) showFlowState(flow *client.Flow) {
	var completed, failed, cancelled int
	for _, stage := range flow.Stages {
		completed += stage.Completed
		failed += stage.Failed - stage.Cancelled
		cancelled += stage.Cancelled
	}

	v.Title, v.Subtitle = cmp.Or(visible(flow.Name), "Flow"), "Flow ID "+flow.ID
	v.Stats = []stat{
		{"State", flowBadge(flow).Text},
		{"Stage", currentStage(flow)},
		{"Completed jobs", number(completed).Text + " of " + number(flow.Jobs).Text},
		{"Failed jobs", number(failed).Text},
	}
	if cancelled > 0 {
		v.Stats = append(v.Stats, stat{"Cancelled jobs", number(cancelled).Text})
	}

	if failed > 0 {
		queue := choose(len(flow.Queues) == 1, flow.Queues[0], "")
		v.Buttons = append(v.Buttons, link("Dead letters", href("dead-letters", "queue", queue, "flow", flow.ID)))
	}
	if flow.State == client.FlowRunning || flow.State == client.FlowFailed {
		v.Buttons = append(v.Buttons, v.button("cancel-flow", "flow", flow.ID).on(flow.Queues...))
	}
}

// showFlowObstacles says what has stopped a flow, and what it waits for.
func (v *visit) showFlowObstacles(flow *client.Flow, states jobStates) {
	if flow.Blocked != "" {
		remedy := "It starts by itself once the cause is fixed."
		v.reasonTable("The next stage cannot start", []Reason{{Text: flow.Blocked, Remedy: remedy}})
	}

	if job := flow.Failure; job != nil && flow.State == client.FlowFailed {
		s := v.section("Stopped by " + flowJobName(job))
		s.Code, s.Links = visible(job.Error), flowJobLinks(flow, job)
		s.Empty = choose(job.State == client.JobDeadLettered,
			"Fix the cause, and replay the flow's dead letters to resume it.",
			"The job has no dead letter to replay, so the flow cannot resume. Cancel it, and submit it with a new ID.")
	}

	job := flow.WaitingFor
	if job == nil || flow.State != client.FlowRunning {
		return
	}
	s := v.section("Waiting for "+flowJobName(job), "State", "Queue", "Group", "Until", "Last error")
	s.Links = flowJobLinks(flow, job)
	s.add(states.ofFlowJob(job), queueLink(job.Queue), groupLink(job.Queue, job.Group),
		moment(&job.DueAt), errorTrace(job.Error))

	if job.State == client.JobSuspended {
		ref := client.JobRef{Queue: job.Queue, Group: job.Group, Partition: job.Partition, Offset: job.Offset}
		if status, err := v.client.DescribeJob(v.ctx, ref); v.permitted(err) {
			v.showWaits(job.Queue, status)
		}
		return
	}
	if _, reasons, err := v.diagnose(v.ctx, v.client, job.Queue, job.Group); v.permitted(err) {
		v.reasonTable("What blocks its group", slices.DeleteFunc(reasons, func(r Reason) bool { return !r.Blocks }))
	}
}

// flowJobs adds a page of one stage's jobs.
func (v *visit) flowJobs(flow *client.Flow, stage int, states jobStates) {
	failedOnly := v.param("failed") != ""
	query := client.FlowJobQuery{
		Stage: stage, Failed: failedOnly, Details: true, After: v.param("after"), Limit: pageSize,
	}
	page, err := v.client.FlowJobs(v.ctx, flow.ID, query)
	if !v.ok(err) {
		return
	}

	s := v.section(fmt.Sprint("Jobs of stage ", stage+1), "#Position", "Task", "Queue", "State", "Outcome", "Details")
	s.Empty = choose(failedOnly, "No job of this stage has failed or was cancelled.", "The stage has no jobs.")
	s.Links = []cell{
		{Text: "All", Href: stageHref(flow, stage, false), Current: !failedOnly},
		{Text: "Failed or cancelled", Href: stageHref(flow, stage, true), Current: failedOnly},
	}
	if page.Truncated { // the address names the stage, because the flow may advance
		s.Links = append(s.Links, link("Next", v.here("stage", strconv.Itoa(stage), "after", page.NextAfter)))
	}

	for i := range page.Rows {
		job := &page.Rows[i]
		outcome := text(errorLine(job.Error))
		if job.State == client.JobCompleted && string(job.Result) != "null" {
			outcome = jsonPreview(job.Result)
		}
		if job.State == client.JobCompleted && job.ResultOmitted {
			outcome = cell{Text: "over 64 KiB; see the job", Class: "muted"}
		}
		s.add(number(job.Position), text(visible(job.Task)), queueLink(job.Queue), states.ofFlowJob(job), outcome,
			cell{Cells: flowJobLinks(flow, job)})
	}
}

func flowJobName(job *client.FlowJob) string {
	return fmt.Sprintf("%s at position %d", cmp.Or(visible(job.Task), "the job"), job.Position)
}

func flowJobLinks(flow *client.Flow, job *client.FlowJob) (links []cell) {
	if job.Offset != nil {
		offset := strconv.FormatInt(*job.Offset, 10)
		target := []string{"queue", job.Queue, "group", job.Group, "partition", job.Partition, "offset", offset}
		links = append(links, jobLink(target, "", "", ""))
	}
	if job.State == client.JobDeadLettered {
		header := fmt.Sprintf("%s/%d/%d", flow.ID, job.Stage, job.Position)
		letter := href("dead-letters", "queue", job.Queue, "group", job.Group, "flow", header)
		links = append(links, link("Dead letter", letter))
	}
	return links
}

func (v *visit) cancelFlow() error {
	if v.param("flow") == "" {
		return errNoFlowSelected
	}

	state, err := v.client.CancelFlow(v.ctx, v.param("flow"))
	if state == client.FlowCompleted {
		return refuse(http.StatusConflict, "Nothing was cancelled: the flow has completed.")
	}
	return err
}
