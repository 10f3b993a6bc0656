package timer

import (
	"context"
	"slices"
	"time"

	"waggle/feature/lowerbound"
	"waggle/feature/timer/store"
	"waggle/pg"
)

// poller finds due timers without reading the dead rows of those that have fired. It belongs to one goroutine.
//
// Every release leaves a timer with a due_at or an updated_at that is not before the start of the writing transaction.
// The bound therefore covers all timers that no poll has seen. The other fields cover those that are left over.
type poller struct {
	bound lowerbound.Bound
	// unfinished is the oldest due time of the last poll, unless all its due timers have fired.
	unfinished *time.Time
	// skipped has the lowest bound of the polls that have passed over each full queue.
	skipped map[pg.QueueName]time.Time
}

// next returns a batch of due timers that are not for the full queues.
func (p *poller) next(ctx context.Context, db *pg.DB, full []pg.QueueName) (due store.Batch, err error) {
	var poll store.Poll
	err = p.bound.Run(ctx, db, func(since time.Time) (time.Time, int, error) {
		poll = p.widen(since, full)
		due, err = store.Due(ctx, db, poll)
		return due.Now, len(due.Timers), err
	})
	if err != nil {
		return due, err
	}

	skipped := make(map[pg.QueueName]time.Time, len(full))
	for _, queue := range full {
		skipped[queue] = poll.DueFrom
		if from, found := p.skipped[queue]; found {
			skipped[queue] = lowerbound.Earlier(from, poll.DueFrom)
		}
	}
	p.skipped = skipped
	p.unfinished = due.Oldest
	return due, nil
}

// widen returns a poll that also covers the timers that are left over.
func (p *poller) widen(since time.Time, full []pg.QueueName) store.Poll {
	for queue, from := range p.skipped {
		if !slices.Contains(full, queue) {
			since = lowerbound.Earlier(since, from)
		}
	}

	poll := store.Poll{Limit: fireTimers, MaxBytes: fireBytes, DueFrom: since, WrittenFrom: since, Except: full}
	if p.unfinished != nil {
		poll.DueFrom = lowerbound.Earlier(since, *p.unfinished)
	}
	return poll
}

// fired notes that all timers of the last batch are gone.
func (p *poller) fired(due store.Batch) {
	if due.Wait > 0 {
		p.unfinished = nil
	}
}
