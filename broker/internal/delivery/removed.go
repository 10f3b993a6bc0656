package delivery

import (
	"context"
	"errors"
	"slices"
	"time"

	"waggle/broker/internal/tail"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

// A message that retention or compaction has removed must not hold its key until its retry is due. The broker that
// removes it therefore sweeps the queue's groups. It repeats that while a removed message is leased, or a cache could
// still deliver one. If it dies first, a round drops the message when it would deliver it.

const (
	sweepEvery = time.Second
	// maxSweptRemovals bounds the removals that wait for the sweeps of one queue.
	maxSweptRemovals = 1 << 18
)

// Removal is a range of messages that compaction has removed.
type Removal struct {
	// Partition is the partition's row ID.
	Partition int64
	Span

	// cachedUntil is when no broker can open these messages any more.
	cachedUntil time.Time
	// leased says that the current sweep has found one of them leased.
	leased bool
}

// sweep is the work that waits for one queue.
type sweep struct {
	// truncated says that a log may begin after an open message.
	truncated bool
	removals  []Removal
}

// Sweep settles, in the background, the queue's open messages that are among the removals. Without any, it settles
// those before the start of their log.
func (e *Engine) Sweep(ctx context.Context, history pg.History, queue int64, removals []Removal) {
	cachedUntil := time.Now().Add(tail.CompactedAge + sweepEvery)
	for i := range removals {
		removals[i].cachedUntil = cachedUntil
	}

	key := groupKey{history, queue}
	e.mu.Lock()
	waiting, running := e.sweeps[key]
	e.sweeps[key] = waiting.with(sweep{truncated: len(removals) == 0, removals: removals})
	e.mu.Unlock()

	if !running {
		e.config.Spawn(func() { e.runSweeps(pg.InHistory(ctx, history), key) })
	}
}

// with adds later work. Beyond the limit it drops the oldest removals that have no leased message.
func (s sweep) with(later sweep) sweep {
	s.truncated = s.truncated || later.truncated
	s.removals = append(s.removals, later.removals...)

	if len(s.removals) <= maxSweptRemovals {
		return s
	}

	excess := len(s.removals) - maxSweptRemovals/2
	s.removals = slices.DeleteFunc(s.removals, func(removal Removal) bool {
		if excess <= 0 || removal.leased {
			return false
		}
		excess--
		return true
	})
	return s
}

func (e *Engine) runSweeps(ctx context.Context, key groupKey) {
	for work, due := e.nextSweep(key, sweep{}); due; work, due = e.nextSweep(key, work) {
		if left, err := e.sweepOnce(ctx, key.id, work); err == nil {
			work = left
		}
		if retry.Sleep(ctx, sweepEvery) != nil {
			return
		}
	}
}

// nextSweep adds the waiting work to what is left. If there is none, the queue's sweeps have ended.
func (e *Engine) nextSweep(key groupKey, left sweep) (work sweep, due bool) {
	current := e.config.DB.IsCurrent(key.history)
	e.mu.Lock()
	defer e.mu.Unlock()

	work = left.with(e.sweeps[key])
	if !current || !work.truncated && len(work.removals) == 0 {
		delete(e.sweeps, key)
		return sweep{}, false
	}
	e.sweeps[key] = sweep{}
	return work, true
}

// DropTruncated settles the queue's waiting messages that lie before the start of their log. It reports whether leased
// ones are left, which need a Sweep.
func (e *Engine) DropTruncated(ctx context.Context, queue int64) (leased bool, err error) {
	left, err := e.sweepOnce(ctx, queue, sweep{truncated: true})
	return left.truncated, err
}

// sweepOnce returns the work that must be repeated.
func (e *Engine) sweepOnce(ctx context.Context, queue int64, work sweep) (left sweep, err error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()

	began := time.Now()
	groups, err := e.withOpenMessages(ctx, queue)
	if err != nil {
		return left, err
	}

	for i := range work.removals {
		work.removals[i].leased = false
	}
	apply := func(r *rules) error {
		r.dropCompacted(work.removals)
		if !work.truncated {
			return nil
		}
		leased, err := r.dropTruncated()
		left.truncated = left.truncated || leased
		return err
	}
	for _, group := range groups {
		err := group.await(&request{items: 1, apply: apply})
		if err != nil && !errors.Is(err, pg.ErrNoGroup) {
			return left, err
		}
	}

	left.removals = slices.DeleteFunc(work.removals, func(removal Removal) bool {
		return !removal.leased && removal.cachedUntil.Before(began)
	})
	return left, nil
}

// dropTruncated runs locate for every partition with open messages, and reports whether it had to leave a leased one.
func (r *rules) dropTruncated() (leased bool, err error) {
	wanted := make([]want, 0, len(r.partitions))
	for id := range r.partitions {
		wanted = append(wanted, want{partition: id})
	}
	if err := r.log.expectPartitions(wanted); err != nil {
		return false, err
	}

	for _, w := range wanted {
		at, err := r.locate(w.partition)
		if err != nil {
			return false, err
		}
		first := messageOf(r.partitions[w.partition].messages.Front())
		leased = leased || first != nil && first.offset < at.start
	}
	return leased, nil
}

// dropCompacted settles the waiting messages among the removals, and marks the removals that have a leased one.
func (r *rules) dropCompacted(removals []Removal) {
	for i := range removals {
		removal := &removals[i]
		p := r.partitions[removal.Partition]
		if p == nil || p.messages.Len() == 0 {
			continue
		}

		first := max(removal.First, messageOf(p.messages.Front()).offset)
		end := min(removal.End, messageOf(p.messages.Back()).offset+1)
		for offset := first; offset < end; offset++ {
			switch m := p.byOffset[offset]; {
			case m == nil || m.replayed:
			case m.leased:
				removal.leased = true
			default:
				r.drop(m)
			}
		}
	}
}
