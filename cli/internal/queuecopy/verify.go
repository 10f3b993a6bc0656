package queuecopy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"waggle/client"
	"waggle/internal/domain/copyinfo"
	"waggle/internal/domain/taskinfo"
)

// tail is what the source has beyond the copied messages.
type tail struct {
	ranges []client.PartitionRange
	// timers are pending, or have fired since the last pass.
	timers timers
	// behind counts the other messages since that pass.
	behind int64
}

// readTail reads the timers before the log, so that one which fires meanwhile is found in one of them.
func (q *Queue) readTail(ctx context.Context) (t tail, err error) {
	if t.timers, err = q.readTimers(ctx); err != nil {
		return t, err
	}
	if t.ranges, _, err = q.From.ChangedPartitions(ctx, q.Name, time.Time{}); err != nil {
		return t, err
	}

	known := timers{}
	maps.Copy(known, q.timers)
	maps.Copy(known, t.timers)
	pendingKeys := map[string]string{}
	for id, timer := range t.timers {
		pendingKeys[timer.Key] = id
	}

	// The target holds one timer for each key, so a fired one cannot move beside its successor.
	takeFired := func(id string) bool {
		timer, isKnown := known[id]
		if !isKnown || cmp.Or(pendingKeys[timer.Key], id) != id {
			return false
		}
		t.timers[id] = timer
		return true
	}

	for _, r := range t.ranges {
		next, _ := cmp.Or(q.checkpoints[r.Name], &checkpoint{}).ends()
		behind, err := q.countBehind(ctx, r, max(next, r.Start), takeFired)
		if err != nil {
			return t, fmt.Errorf("partition %q: %w", r.Name, err)
		}
		t.behind += behind
	}
	return t, nil
}

// countBehind counts the offsets from the first message at or after next that takeFired refuses, to the end of the
// range.
func (q *Queue) countBehind(
	ctx context.Context, r client.PartitionRange, next int64, takeFired func(id string) bool,
) (int64, error) {
	for next <= r.Last {
		page, err := logOf(q.From, q.movesJobs()).Fetch(ctx, q.Name, r.Name, next)
		if err != nil {
			return 0, err
		}
		for i := range page.Records {
			if record := &page.Records[i]; !takeFired(record.ID) {
				return max(r.Last+1-record.Offset, 0), nil
			}
		}
		if page.Next == next {
			break
		}
		next = page.Next
	}
	return max(r.Last+1-next, 0), nil
}

// Verify fails if the source has work that Finish has not copied, because it has appeared or changed since.
func (q *Queue) Verify(ctx context.Context) error {
	if q.movesTasks() {
		if err := q.verifyTasks(ctx); err != nil {
			return err
		}
	}
	if err := q.checkGroups(ctx); err != nil {
		return err
	}

	now, err := q.readTail(ctx)
	isSame := func(a, b copyinfo.Timer) bool { return string(a.Operation) == string(b.Operation) }
	switch {
	case err != nil:
		return err
	case now.behind > 0:
		return errChanged("messages")
	case !maps.EqualFunc(now.timers, q.timers, isSame):
		return errChanged("timers")
	}
	return nil
}

// verifyTasks reads the jobs last, because the steps of one that has ended are no longer listed.
func (q *Queue) verifyTasks(ctx context.Context) error {
	parts := []copyinfo.Part{copyinfo.PartSteps, copyinfo.PartMailboxes, copyinfo.PartSignals, copyinfo.PartUnique}
	for _, part := range parts {
		err := q.eachPage(ctx, part, func(page *copyinfo.Page) error {
			for _, found := range fingerprints(page) {
				if !q.read[found] {
					return errChanged(partNames[part])
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}

	now, err := q.readerAt(q.From, taskinfo.Group).read(ctx)
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	for name := range q.checkpoints {
		before, after := q.tasks.partitions[name], now.partitions[name]
		if after.isAheadOf(before) || before.isAheadOf(after) {
			return errChanged("jobs")
		}
	}
	if !maps.EqualFunc(now.cancelled, q.tasks.cancelled, slices.Equal) {
		return errChanged("jobs")
	}
	return q.checkNotRestarted(ctx) // last, because a change during the copy can look like a restart
}

var partNames = map[copyinfo.Part]string{
	copyinfo.PartSteps: "steps", copyinfo.PartSignals: "signals", copyinfo.PartUnique: "unique values",
	copyinfo.PartMailboxes: "messages to jobs",
}

func errChanged(what string) error {
	return fmt.Errorf("its %s have changed at the source during the copy; "+
		"stop the producers, consumers and schedules there, and copy again", what)
}
