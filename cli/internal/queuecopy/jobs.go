package queuecopy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"waggle/client"
	"waggle/internal/domain/copyinfo"
	"waggle/internal/domain/taskinfo"
)

// A job that has run is copied as a message with its ID. The target's group then adopts its counts, its retry delay or
// its wait. A suspended job whose message has left the log is copied before that log (partition.go).

// unfinished leaves out the steps of settled jobs. The state must hold source offsets.
func (g groupState) unfinished(jobs []copyinfo.JobSteps) []copyinfo.JobSteps {
	return slices.DeleteFunc(slices.Clone(jobs), func(job copyinfo.JobSteps) bool {
		return g.partitions[job.Partition].isSettled(job.Offset)
	})
}

// checkNotUndoing also refuses a running job that has been cancelled and has undos, which both sides would run.
func (g groupState) checkNotUndoing(jobs []copyinfo.JobSteps) error {
	for _, job := range jobs {
		_, isCancelled := slices.BinarySearch(g.cancelled[job.Partition], job.Offset)
		if job.IsUndoing || isCancelled && job.HasUndos() {
			return fmt.Errorf("job %s is being undone; let a worker finish that at the source, and copy again", job.Key)
		}
	}
	return nil
}

// copyPart stores what choose takes of each page, and notes the whole page as read.
func (q *Queue) copyPart(
	ctx context.Context, part copyinfo.Part, choose func(*copyinfo.Page) (*copyinfo.Import, error),
) error {
	return q.eachPage(ctx, part, func(page *copyinfo.Page) error {
		for _, read := range fingerprints(page) {
			q.read[read] = true
		}

		work, err := choose(page)
		if err != nil {
			return err
		}
		if err := q.given.note(ctx, page); err != nil {
			return err
		}
		if err := q.store(ctx, work); err != nil {
			return fmt.Errorf("copy %s: %w", part, err)
		}
		return nil
	})
}

// copySteps precedes the groups, because a job is suspended only for a wait that the target has.
func (q *Queue) copySteps(ctx context.Context) (err error) {
	if q.given, err = q.loadGiven(ctx); err != nil {
		return fmt.Errorf("target: %w", err)
	}
	if q.tasks, err = q.readerAt(q.From, taskinfo.Group).read(ctx); err != nil {
		return fmt.Errorf("source: %w", err)
	}

	return q.copyPart(ctx, copyinfo.PartSteps, func(page *copyinfo.Page) (*copyinfo.Import, error) {
		var work copyinfo.Import
		unfinished := q.tasks.unfinished(page.Steps)
		if err := q.tasks.checkNotUndoing(unfinished); err != nil {
			return nil, err
		}
		for _, job := range unfinished {
			var isCopied bool
			if job.Offset, isCopied = q.checkpoints[job.Partition].targetOf(job.Offset); isCopied {
				work.Steps = append(work.Steps, job)
			}
		}
		return &work, q.checkSteps(work.Steps)
	})
}

// copyAppState follows the groups, so that a signal or message which has just been sent finds its waits.
func (q *Queue) copyAppState(ctx context.Context) error {
	if err := q.forgetSignals(ctx); err != nil {
		return err
	}

	choose := func(page *copyinfo.Page) (*copyinfo.Import, error) {
		return &copyinfo.Import{Mailboxes: page.Mailboxes, Signals: page.Signals, Unique: page.Unique}, nil
	}
	for _, part := range []copyinfo.Part{copyinfo.PartMailboxes, copyinfo.PartSignals, copyinfo.PartUnique} {
		if err := q.copyPart(ctx, part, choose); err != nil {
			return err
		}
	}
	return nil
}

// translateJobs returns the source's started jobs by partition and target offset. One that was not copied is newer than
// the last pass, which Finish reports, or has lost its message. Only a suspended or woken job survives that.
func (g *groupCopy) translateJobs() (startedJobs, error) {
	translated := startedJobs{}
	for partition, jobs := range g.source.started {
		for offset, job := range jobs {
			var isCopied bool
			if job.Offset, isCopied = g.checkpoints[partition].targetOf(offset); isCopied {
				translated.put(partition, job)
				continue
			}
			if _, isReplay := slices.BinarySearch(g.source.replays[partition], offset); isReplay {
				return nil, fmt.Errorf("the message of job %s was not copied; stop the source's workers and copy "+
					"again, and if that fails too, delete the target queue first", job.ID)
			}
		}
	}
	return translated, nil
}

// reconcileReplays compares the suspended and woken jobs of the two sides, which differ after an earlier copy.
func (g *groupCopy) reconcileReplays(ctx context.Context, partition string) error {
	if err := g.endReplays(ctx, partition); err != nil {
		return err
	}

	for _, offset := range g.checkpoints[partition].translateCopied(g.source.replays[partition]) {
		if !g.target.partitions[partition].isSettled(offset) {
			continue
		}
		status, err := g.queue.To.JobStatus(ctx, g.jobAt(partition, offset))
		if err != nil {
			return fmt.Errorf("read the status of target offset %d: %w", offset, err)
		}
		if status.State == client.JobSettled || status.State == client.JobDropped { // no worker there has ended it
			return errors.New("a job that an earlier copy has settled at the target runs again at the source; " +
				"delete the target queue and copy again")
		}
	}
	return nil
}

// endReplays cancels the target's suspended and woken jobs that have ended at the source, because they take no ack.
func (g *groupCopy) endReplays(ctx context.Context, partition string) error {
	ended := slices.DeleteFunc(slices.Clone(g.target.replays[partition]), func(offset int64) bool {
		return !g.source.partitions[partition].isSettled(offset)
	})
	for batch := range slices.Chunk(ended, copyinfo.PageRows) {
		if err := g.queue.store(ctx, &copyinfo.Import{Partition: partition, Ended: batch}); err != nil {
			return fmt.Errorf("drop the undos of ended jobs: %w", err)
		}
	}

	for _, offset := range ended {
		if _, err := g.queue.To.CancelJob(ctx, g.jobAt(partition, offset)); err != nil {
			return fmt.Errorf("end target offset %d: %w", offset, err)
		}
	}
	return nil
}

func (g *groupCopy) jobAt(partition string, offset int64) client.JobRef {
	return client.JobRef{Queue: g.queue.Name, Group: g.group.Name, Partition: partition, Offset: &offset}
}

// adopter sends the started jobs of one partition in order, as the copy passes them. Suspended ones then never add up
// to the target's limit on open messages.
type adopter struct {
	group     *groupCopy
	partition string
	// left has the target offsets that have not been sent, in order.
	left []int64
}

func (g *groupCopy) newAdopter(partition string) *adopter {
	return &adopter{group: g, partition: partition, left: slices.Sorted(maps.Keys(g.jobs[partition]))}
}

// hasBatchBefore reports whether a whole request's jobs precede an offset.
func (a *adopter) hasBatchBefore(offset int64) bool {
	return len(a.left) >= copyinfo.PageRows && a.left[copyinfo.PageRows-1] < offset
}

func (a *adopter) sendBefore(ctx context.Context, end int64) error {
	count, _ := slices.BinarySearch(a.left, end)
	for batch := range slices.Chunk(a.left[:count], copyinfo.PageRows) {
		work := &copyinfo.Import{Group: a.group.group.Name, Partition: a.partition}
		for _, offset := range batch {
			work.Jobs = append(work.Jobs, a.group.jobs[a.partition][offset])
		}
		if err := a.group.queue.store(ctx, work); err != nil {
			return fmt.Errorf("copy the state of jobs: %w", err)
		}
	}
	a.left = a.left[count:]
	return nil
}
