package flow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"waggle/broker/segment"
	"waggle/client"
	"waggle/feature/flow/store"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// batching bounds the outcomes in memory, and in one transaction.
type batching struct {
	// jobs is the size of a batch, and maxBody that of the largest outcome that it loads.
	jobs, maxBody int
}

// A batch of small outcomes has at most 34 MiB, and one of large outcomes about 32 MiB.
var (
	smallBatches = batching{jobs: 512, maxBody: jobinfo.LargeBodyBytes}
	largeBatches = batching{jobs: 8, maxBody: math.MaxInt32}
)

const unknownText = "the group has passed the job without an outcome: a filter, its start position or an ack skipped it"

const removedText = "a seek, a purge or a downgrade removed the job while it was suspended; replay its dead letter"

func deletedText(queueExists bool) string {
	if queueExists {
		return "the job's consumer group or partition was deleted"
	}
	return jobinfo.ReasonQueueDeleted.Explain()
}

// examine records the outcomes of the running jobs at these places, and starts the stages that follow. It returns the
// places whose jobs may still be running, also with an error.
func (s *Service) examine(ctx context.Context, places []jobinfo.Place) (left []jobinfo.Place, _ error) {
	left, large, smallErr := s.examineIn(ctx, smallBatches, places)
	largeLeft, _, largeErr := s.examineIn(ctx, largeBatches, large)
	return append(left, largeLeft...), errors.Join(smallErr, largeErr)
}

// examineIn is examine that skips the jobs whose outcomes are too large for the batches, and returns their places.
func (s *Service) examineIn(
	ctx context.Context, batches batching, places []jobinfo.Place,
) (left, skipped []jobinfo.Place, failure error) {
	for done := 0; done < len(places); done += batches.jobs {
		ended, running, err := s.findEnded(ctx, places[done:min(done+batches.jobs, len(places))], batches.maxBody)
		if err != nil {
			return append(left, places[done:]...), skipped, err
		}
		left = append(left, running...)

		var outcomes []*store.Job
		for _, found := range ended {
			if found.IsOmitted {
				skipped = append(skipped, found.Place())
				continue
			}
			outcome, err := s.outcomeOf(found)
			if err != nil { // a leader with the key records it
				left = append(left, found.Place())
				failure = fmt.Errorf("read the outcome of a flow's job: %w", err)
				continue
			}
			outcomes = append(outcomes, outcome)
		}

		if err := s.record(ctx, outcomes); err != nil {
			return append(left, places[done:]...), skipped, err
		}
	}
	return left, skipped, failure
}

// findEnded takes a final state in the history for the outcome, unless a replay may have outdated it. For other jobs it
// asks the group, and then reads the history again: a round writes both together.
func (s *Service) findEnded(
	ctx context.Context, places []jobinfo.Place, maxBody int,
) (ended []*store.Running, running []jobinfo.Place, _ error) {
	jobs, err := store.FindRunning(ctx, s.env.DB, places, maxBody)
	if err != nil {
		return nil, nil, err
	}

	var doubtful []jobinfo.Place
	replays := map[jobinfo.Place]int{}
	for _, found := range jobs {
		if found.State == jobinfo.Completed || found.State != "" && found.Replays == 0 {
			ended = append(ended, found)
			continue
		}
		doubtful = append(doubtful, found.Place())
		replays[keyOf(found.Place())] = found.Replays
	}

	settled, running, err := s.splitSettled(ctx, doubtful)
	if err != nil || len(settled) == 0 {
		return ended, running, err
	}
	jobs, err = store.FindRunning(ctx, s.env.DB, settled, maxBody)
	for _, found := range jobs {
		found.Replays = replays[keyOf(found.Place())]
	}
	return append(ended, jobs...), running, err
}

// keyOf leaves out the fields that a deleted group lacks.
func keyOf(job jobinfo.Place) jobinfo.Place {
	return jobinfo.Place{Group: job.Group, Partition: job.Partition, Offset: job.Offset}
}

// splitSettled asks each group once. The jobs of a group that cannot be asked count as open. Suspended jobs are in
// neither result: whatever wakes or ends one marks its row, as a replay does.
func (s *Service) splitSettled(
	ctx context.Context, jobs []jobinfo.Place,
) (settled, open []jobinfo.Place, failure error) {
	byGroup := map[int64][]jobinfo.Place{}
	for _, job := range jobs {
		if job.Queue == 0 { // its group is gone
			settled = append(settled, job)
			continue
		}
		byGroup[job.Group] = append(byGroup[job.Group], job)
	}

	for _, ofGroup := range byGroup {
		standings, err := s.env.Broker.InspectJobs(ctx, ofGroup)
		switch {
		case errors.Is(err, pg.ErrNoGroup):
			settled = append(settled, ofGroup...)
		case err != nil:
			open = append(open, ofGroup...)
			failure = err
		}

		for i, standing := range standings {
			if standing.State == "" || standing.State.Final() {
				settled = append(settled, ofGroup[i])
			} else if standing.State != jobinfo.Suspended {
				open = append(open, ofGroup[i])
			}
		}
	}
	return settled, open, failure
}

// outcomeOf returns the row of a job that has ended. Its body is encrypted if the history was.
func (s *Service) outcomeOf(found *store.Running) (_ *store.Job, err error) {
	body := found.Body
	if found.Sealed {
		firstOffset := found.Offset - found.Offset%jobinfo.RowSpan
		cipher := s.env.Keys.JobHistory(found.Group, found.Partition, firstOffset, found.Members)
		if body, err = segment.OpenPayload(body, cipher); err != nil {
			return nil, err
		}
	}
	errorText, result, err := jobinfo.DecodeBody(body, found.Members, found.Offset)
	if err != nil {
		return nil, err
	}

	state, cause := endingOf(found)
	outcome := &store.Job{
		Flow: found.Flow, Position: found.Position, Replays: found.Replays, State: state, Sealed: found.Sealed,
		Body: jobinfo.EncodeBody(cmp.Or(errorText, cause), []string{result}),
	}
	if outcome.Sealed {
		outcome.Body, err = segment.SealPayload(outcome.Body, s.env.Keys.FlowOutcome(found.Flow, found.Position))
	}
	return outcome, err
}

// endingOf returns the final state, and a text for a failure that no handler has explained.
func endingOf(found *store.Running) (client.JobState, string) {
	switch {
	case found.Reason != "":
		return client.JobDropped, found.Reason.Explain()
	case found.State == jobinfo.DeadLettered && found.Removed:
		return client.JobState(found.State), removedText
	case found.State != "" && found.State != jobinfo.Settled:
		return client.JobState(found.State), textsOfEndings[found.State]
	case found.Queue == 0:
		return client.JobDropped, deletedText(found.PartitionExists)
	default:
		return client.JobUnknown, unknownText
	}
}

var textsOfEndings = map[jobinfo.State]string{
	jobinfo.DeadLettered: "no handler has reported an error; its worker may have crashed, so see the dead letter",
	jobinfo.Cancelled:    "the job was cancelled",
	jobinfo.Dropped:      "the job was dropped",
}

func (s *Service) record(ctx context.Context, outcomes []*store.Job) error {
	if len(outcomes) == 0 {
		return nil
	}

	var changed []*store.Flow
	err := s.env.Transact(ctx, func(_ context.Context, tx *pg.BundleTx) error {
		store.Record(tx, outcomes, &changed)
		return nil
	})
	if err != nil {
		return err
	}

	for _, flow := range changed {
		if flow.State() != client.FlowRunning {
			s.waits.end(flow.Ref)
		}
		if flow.EndedAt != nil {
			s.noteEnd(flow)
		}
	}
	_, err = s.start(ctx, slices.DeleteFunc(changed, func(flow *store.Flow) bool { return flow.ReadyAt == nil }))
	return err
}
