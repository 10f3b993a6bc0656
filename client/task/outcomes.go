package task

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/domain/taskinfo"
)

// Outcome is what became of one job of a flow.
type Outcome[R any] struct {
	// Task is the task's name.
	Task string
	// State is one of those of a client.FlowJob.
	State client.JobState
	// Result is zero unless the state is client.JobCompleted.
	Result R
	// Error is the first KiB of the handler's error, or why the job was dropped.
	Error string
}

// Outcomes are those of a stage, in the order of submission.
type Outcomes[R any] []Outcome[R]

// Results returns all results. The error wraps a *JobFailedError for the first job that has not completed.
func (o Outcomes[R]) Results() ([]R, error) {
	results := make([]R, len(o))
	for i, job := range o {
		if job.State != client.JobCompleted {
			return nil, fmt.Errorf("task %q: %w", job.Task, &JobFailedError{State: job.State, Cause: job.Error})
		}
		results[i] = job.Result
	}
	return results, nil
}

// Previous fetches the outcomes of the stage before that of the handler's job. There are none in a first stage or
// outside a flow. It outlasts outages.
//
// The handler should return its error, which dead-letters the job if the flow has expired or a result does not fit R.
func Previous[R any](ctx context.Context) (Outcomes[R], error) {
	job := Current(ctx)
	if job == nil || job.flowHeader == "" {
		return nil, nil
	}
	id, stage, position, ok := parseFlowHeader(job.flowHeader)
	if !ok {
		return nil, worker.DeadLetter(
			fmt.Errorf("the header %s is not ID/STAGE/POSITION; leave it to the broker", taskinfo.FlowHeader))
	}
	if stage == 0 {
		return nil, nil
	}

	jobs, err := readStage(ctx, func(after string) (client.Page[client.FlowJob], error) {
		return job.client.FlowInputs(ctx, id, position, job.message.LeaseID, after)
	})
	if hasCode(err, "flow_not_found") {
		return nil, worker.DeadLetter(fmt.Errorf("flow %s has expired or never existed; submit it again: %w", id, err))
	}
	if err != nil {
		return nil, fmt.Errorf("read the previous stage: %w", err)
	}

	outcomes, err := outcomesOf[R](jobs)
	if err != nil {
		return nil, worker.DeadLetter(err)
	}
	return outcomes, nil
}

func parseFlowHeader(header string) (id string, stage, position int, ok bool) {
	parts := strings.Split(header, "/")
	if len(parts) != 3 || checkFlowID(parts[0]) != nil {
		return "", 0, 0, false
	}

	stage, stageErr := strconv.Atoi(parts[1])
	position, positionErr := strconv.Atoi(parts[2])
	return parts[0], stage, position, stageErr == nil && positionErr == nil && min(stage, position) >= 0
}

// readStage joins the pages of a stage.
func readStage(
	ctx context.Context, readPage func(after string) (client.Page[client.FlowJob], error),
) ([]client.FlowJob, error) {
	var jobs []client.FlowJob
	var after string
	for {
		page, err := outlast(ctx, func() (client.Page[client.FlowJob], error) { return readPage(after) })
		if err != nil {
			return nil, err
		}

		jobs = append(jobs, page.Rows...)
		if !page.Truncated {
			return jobs, nil
		}
		after = page.NextAfter
	}
}

func outcomesOf[R any](jobs []client.FlowJob) (Outcomes[R], error) {
	outcomes := make(Outcomes[R], len(jobs))
	for i, job := range jobs {
		outcomes[i] = Outcome[R]{Task: job.Task, State: job.State, Error: job.Error}
		if job.State != client.JobCompleted {
			continue
		}

		result, err := decodeResult[R](job.Result)
		if err != nil {
			return nil, fmt.Errorf("task %q at position %d: %w", job.Task, job.Position, err)
		}
		outcomes[i].Result = result
	}
	return outcomes, nil
}
