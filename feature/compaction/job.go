package compaction

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/broker"
	"waggle/feature/compaction/store"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

const (
	// Every is the interval of the leader job. While a compacted queue exists, each run lasts that long.
	Every = 10 * time.Second
	// pollInterval is how often the job looks for new messages.
	pollInterval = 500 * time.Millisecond
	// restFactor is how many times longer than a step the job rests after it, which leaves the CPU to clients.
	restFactor = 2
	// indexPage is the number of indexes that one statement lists.
	indexPage = 100
	// maxShrink is how often the limits of a step can be halved.
	maxShrink = 6
)

// Job is the compaction work of one leadership term. It is not safe for concurrent use, but any number of jobs may run
// at the same time.
type Job struct {
	*Service
	fenced *pg.Fenced
	// paced is false in tests, which neither rest nor wait for the next poll.
	paced bool
	// after is the last index that the current round has visited, and changed counts what that round has changed.
	after, changed int64
	// active says that the current round has met an index.
	active bool
	rounds rounds
	// discovered is when the job last looked for new messages.
	discovered time.Time
	// failed holds the tasks that are skipped for the rest of the run, and why.
	failed map[task]error
	// shrunk holds how often the limits of a task are halved, for those that have run out of time.
	shrunk map[task]int
	// shrink is that number for the task that is running.
	shrink int
}

// task is one kind of step on one index. Tasks fail and shrink separately, so that a slow or broken one neither stops
// the others nor has its limits restored by their success.
type task struct {
	index int64
	step  string
}

// Job returns the work of the leadership term that fenced belongs to.
func (s *Service) Job(fenced *pg.Fenced) *Job {
	return &Job{Service: s, fenced: fenced, paced: true, failed: map[task]error{}, shrunk: map[task]int{}}
}

// Run is the batch of the leader job. It follows the compacted queues for the time Every, or returns at once if there
// are none. A queue that fails does not stop the others; the run then ends with one such error.
func (j *Job) Run(ctx context.Context) (rows int64, more bool, err error) {
	clear(j.failed)
	for end := time.Now().Add(Every); time.Now().Before(end); {
		complete, err := j.advance(ctx, end)
		if err != nil {
			return rows, false, err
		}
		if !complete {
			continue
		}

		changed, active := j.finishRound()
		rows += changed
		if !active {
			break
		}
		if changed > 0 {
			continue
		}
		if err := retry.Sleep(ctx, pollInterval); err != nil {
			return rows, false, err
		}
	}
	return rows, false, j.failure()
}

// finishRound returns how many rows the round has changed and whether it met an index, and prepares the next one.
func (j *Job) finishRound() (changed int64, active bool) {
	changed, active = j.changed, j.active || j.rounds.short
	j.rounds.finish()
	j.after, j.changed, j.active = 0, 0, false
	return changed, active
}

// failure returns the error of one task that has failed in this run, or nil.
func (j *Job) failure() error {
	for _, err := range j.failed {
		return err
	}
	return nil
}

// advance continues the round with the next page of indexes, until end. A round gives each index one step of each kind.
func (j *Job) advance(ctx context.Context, end time.Time) (complete bool, err error) {
	beginsRareRound := j.after == 0 && !j.rounds.short && j.rounds.indexes > indexPage
	if !j.paced || beginsRareRound || time.Since(j.discovered) >= pollInterval {
		if err := j.poll(ctx); err != nil && !contended(err) {
			return false, err
		}
	}

	page, complete, err := j.rounds.page(ctx, j.env.DB, j.after)
	if err != nil {
		return false, fmt.Errorf("list key indexes: %w", err)
	}

	for i := range page {
		if time.Now().After(end) {
			return false, nil
		}

		work := &page[i]
		j.after, j.active = work.ID, true
		j.rounds.visited++
		if err := j.visit(ctx, work); err != nil {
			return false, err
		}
	}
	return complete, nil
}

// endsRun reports whether an error concerns the whole job, and not one queue.
func endsRun(ctx context.Context, err error) bool {
	if err == nil {
		return false
	}
	_, fenced := errors.AsType[*pg.FencedError](err)
	return fenced || errors.Is(err, pg.ErrFloor) || ctx.Err() != nil
}

// contended reports whether a step only lost to another transaction. The next round repeats it.
func contended(err error) bool { return errors.Is(err, store.ErrOvertaken) || pg.LockTimedOut(err) }

// step is a bounded piece of work on one queue.
type step struct {
	name string
	// run returns the number of rows that it changed.
	run func(context.Context, *queue) (int64, error)
}

// visit runs the steps that are due for one index. It notes their failures, and returns only errors that end the run.
func (j *Job) visit(ctx context.Context, work *store.Work) error {
	options, err := broker.ParseOptions(work.Options)
	if err != nil {
		j.fail(task{index: work.ID}, work, err)
		return nil
	}

	q := &queue{Work: work, options: options}
	steps := j.dueSteps(q)
	if len(steps) > 0 {
		j.rounds.busy = append(j.rounds.busy, work.ID)
	}

	for _, due := range steps {
		t := task{index: work.ID, step: due.name}
		if j.failed[t] != nil {
			continue
		}

		began := time.Now()
		j.shrink = j.shrunk[t]
		changed, err := due.run(ctx, q)
		j.adapt(t, err, time.Since(began))
		if endsRun(ctx, err) {
			return err
		}
		if err != nil && !contended(err) {
			j.fail(t, work, err)
		}

		j.changed += changed
		if err := j.rest(ctx, began); err != nil {
			return err
		}
	}
	return nil
}

func (j *Job) fail(t task, work *store.Work, err error) {
	j.failed[t] = fmt.Errorf("compact queue %q: %w", work.QueueName, err)
}

// dueSteps returns the steps that have something to do for the queue.
func (j *Job) dueSteps(q *queue) []step {
	if q.Retired {
		return []step{{"drop", j.dropIndex}}
	}
	if !q.options.Compaction || q.needsNewIndex(j.env.Keys) {
		return []step{{"retire", j.retireIndex}}
	}

	var steps []step
	add := func(due bool, s step) {
		if due {
			steps = append(steps, s)
		}
	}
	add(!q.Listed, step{"list", j.listPartitions})
	add(q.Behind, step{"index", j.indexSegments})
	add(isBefore(q.RemovalSince, q.removeBefore()), step{"remove", j.removeRecords})
	add(isBefore(q.UnclearedSince, q.removeBefore()), step{"clear", j.clearTombstones})
	add(isBefore(q.ClearedSince, q.expireBefore()), step{"expire", j.expireTombstones})
	add(isBefore(q.MergeAt, q.Now), step{"merge", j.mergeSegments})
	add(q.Listed && (q.SweepAt.Before(q.Now) || q.SweepCredit >= maxRows), step{"sweep", j.sweep})
	return steps
}

func isBefore(at *time.Time, limit time.Time) bool { return at != nil && at.Before(limit) }

// adapt shrinks a task's next steps after one that came near its time limit, and otherwise lets them grow.
func (j *Job) adapt(t task, err error, took time.Duration) {
	quick := err == nil && took < time.Second/4
	switch {
	case took >= time.Second:
		j.shrunk[t] = min(j.shrunk[t]+1, maxShrink)
	case quick && j.shrunk[t] > 1:
		j.shrunk[t]--
	case quick:
		delete(j.shrunk, t)
	}
}

// limit returns a step's limit as it applies now.
func (j *Job) limit(full int) int { return max(full>>j.shrink, 1) }

// rest pauses in proportion to the work done since began.
func (j *Job) rest(ctx context.Context, began time.Time) error {
	if !j.paced {
		return nil
	}
	return retry.Sleep(ctx, min(restFactor*time.Since(began), time.Second))
}

// transact runs a fenced transaction that excludes those of other jobs.
func (j *Job) transact(ctx context.Context, run func(context.Context, pg.Tx, store.State) error) error {
	return j.fenced.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		state, err := store.Lock(ctx, tx)
		if err != nil {
			return err
		}
		return run(ctx, tx, state)
	})
}

// change runs a transaction for a queue and returns its count. It returns store.ErrOvertaken if the queue's options or
// its index have changed since they were read.
func (j *Job) change(ctx context.Context, q *queue, run func(context.Context, pg.Tx) (int64, error)) (int64, error) {
	var changed int64
	err := j.transact(ctx, func(ctx context.Context, tx pg.Tx, _ store.State) error {
		current, err := store.IsCurrent(ctx, tx, q.Work)
		if err != nil {
			return err
		}
		if !current {
			return store.ErrOvertaken
		}

		changed, err = run(ctx, tx)
		return err
	})
	if err != nil {
		return 0, err
	}
	return changed, nil
}
