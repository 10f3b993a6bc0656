package why

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// maxNamedLetters is how many dead letters a suggested command names.
const maxNamedLetters = 20

// FlowFacts is all that the reasons of a flow are made from.
type FlowFacts struct {
	id string
	// flow is nil if it does not exist.
	flow *client.Flow
	// group describes the group of the job that the flow waits for. Without such a job, it only builds commands.
	group *Facts
	// suspended is the status of that job if it is suspended. Its group then does not matter.
	suspended *client.JobStatus
	// letters are the IDs of the failed stage's dead letters in the queue of its first failure.
	letters []string
	// allLetters says that there are no others.
	allLetters bool
}

// Flow returns the flow's status, or nil if it does not exist.
func (f *FlowFacts) Flow() *client.Flow { return f.flow }

// GatherFlow is Gather for a flow.
func GatherFlow(ctx context.Context, cl *client.Client, id string, connection []string) (*FlowFacts, error) {
	flow, err := cl.Flow(ctx, id)
	facts := &FlowFacts{id: id, flow: flow, group: &Facts{connection: connection}}
	if errors.Is(err, client.ErrNotFound) {
		return facts, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read flow: %w", err)
	}

	facts.suspended = SuspendedJob(ctx, cl, flow)
	if job := flow.WaitingFor; job != nil && facts.suspended == nil {
		asked := client.DeliveryQuery{Queue: job.Queue, Group: job.Group, Partition: job.Partition}
		facts.group, err = Gather(ctx, cl, asked, connection)
		if err != nil {
			return nil, err
		}
		facts.group.onlyTask = job.Task
	}
	if job := flow.Failure; flow.State == client.FlowFailed && job != nil && job.State == client.JobDeadLettered {
		return facts, facts.findLetters(ctx, cl, job)
	}
	return facts, nil
}

func (f *FlowFacts) findLetters(ctx context.Context, cl *client.Client, job *client.FlowJob) error {
	stage := fmt.Sprintf("%s/%d/", f.id, job.Stage)
	search := client.DeadLetterSearch{Queue: job.Queue, Group: job.Group, Contains: stage, Limit: maxNamedLetters}
	found, err := cl.Admin().SearchDeadLetters(ctx, search)
	if err != nil {
		return fmt.Errorf("search dead letters: %w", err)
	}

	for i := len(found.Messages) - 1; i >= 0; i-- {
		letter := &found.Messages[i]
		// An expired flow may have had the same ID. Failure times have only milliseconds.
		isRecent := letter.FailedAt.UnixMilli() >= f.flow.CreatedAt.UnixMilli()
		if isRecent && strings.HasPrefix(letter.Headers[taskinfo.FlowHeader], stage) {
			f.letters = append(f.letters, letter.ID)
		}
	}

	searchedAll := found.NextAfter == "" && found.Unreadable == 0
	f.allLetters = searchedAll || len(f.letters) >= f.flow.Stages[job.Stage].Failed
	return nil
}
