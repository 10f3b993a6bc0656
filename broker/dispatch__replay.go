package broker

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/pg"
)

// errReplayDue restarts a waiting pop so that it looks for a replay.
var errReplayDue = errors.New("a replay may be due")

// replayState is what a ready set knows of its group's replays. It is guarded by watch.mu.
type replayState struct {
	// news asks the next dispatch to look for replays on behalf of waiting pops. probing says that this is under way.
	news, probing bool
	// yield lets the next pop claim first, so that a replay which keeps failing does not starve other partitions.
	yield bool
	// clearing says that the flag is being removed from the queue's options.
	clearing atomic.Bool
}

// replayClaim is one attempt to lease a replay.
type replayClaim struct {
	call  *popCall
	set   *readySet
	queue *catalog.Queue
	// partitions is nil for all of the queue's.
	partitions []int64
	// lease and claims are those of a claim that the replay may replace.
	lease  uuid.UUID
	claims []pg.Claiming
}

// offerReplays looks for due replays in the background, and restarts long polls that can take them. It is called with
// mu held.
func (w *watch) offerReplays(s *readySet) {
	if s.replays.probing {
		return
	}
	s.replays.news = false
	if s.waiters() == 0 || s.paused() {
		return
	}

	attempt := &replayClaim{set: s, queue: s.queue}
	if s.parked.Len() == 0 {
		attempt.partitions = []int64{}
		for name := range s.pinned {
			if p := w.catalog.CachedPartition(catalog.PartitionKey{QueueID: s.key.queue, Name: name}); p != nil {
				attempt.partitions = append(attempt.partitions, p.ID)
			}
		}
	}
	s.replays.probing = w.crew.Go(func() { w.probeReplays(attempt) })
}

func (w *watch) probeReplays(attempt *replayClaim) {
	ctx, cancel := w.contextOf(attempt.set, w.timing.Database)
	defer cancel()
	due, _ := w.dueReplays(ctx, attempt) // after an error, the next poll tries again

	s := attempt.set
	w.mu.Lock()
	s.replays.probing = false
	for _, p := range due {
		w.restartForReplay(cmp.Or(s.pinned[p.Name], s.parked))
	}
	w.serveAndUnlock(s)
}

// restartForReplay restarts the oldest long poll of the list. It is called with mu held.
func (w *watch) restartForReplay(calls *list.List) {
	for at := calls.Front(); at != nil; at = at.Next() {
		if c := at.Value.(*popCall); c.req.Wait && !c.claiming && !c.concluding && !c.leaving {
			w.finish(c, popOutcome{err: errReplayDue})
			return
		}
	}
}

// missedReplays reports whether the call has yet to look for the replays of a set. It is called with mu held.
func (c *popCall) missedReplays(sets []*readySet) bool {
	return slices.ContainsFunc(sets, func(s *readySet) bool {
		return !s.gone && s.limit().Replays && !s.paused() && !slices.Contains(c.triedReplays, s)
	})
}

// replayClaims returns an attempt for each set that may have replays.
func (w *watch) replayClaims(c *popCall, sets []*readySet) []replayClaim {
	w.mu.Lock()
	defer w.mu.Unlock()

	var attempts []replayClaim
	for _, s := range sets {
		switch {
		case !s.limit().Replays || s.paused():
		case w.full():
			c.triedReplays = append(c.triedReplays, s)
		case s.replays.yield && s.ready.Len() > 0:
			s.replays.yield = false
		default:
			c.triedReplays = append(c.triedReplays, s)
			attempts = append(attempts, replayClaim{call: c, set: s, queue: s.queue})
		}
	}
	return attempts
}

// replayDelivered serves the other waiting pops, because other partitions may have replays too.
func (w *watch) replayDelivered(s *readySet, attempt int) {
	w.mu.Lock()
	s.replays.yield = attempt > 1
	s.replays.news = true
	w.serveAndUnlock(s)
}

// dueReplays returns some partitions whose first replay can be leased.
func (w *watch) dueReplays(ctx context.Context, attempt *replayClaim) ([]*catalog.Partition, error) {
	s := attempt.set
	ids, pending, err := w.db.DueReplays(ctx, pg.ReplayQuery{
		Queue: s.key.queue, Group: s.key.group, GroupName: s.name, Partitions: attempt.partitions, Lease: attempt.lease,
	})
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	if !pending {
		w.clearReplayFlag(s, attempt.queue)
	}

	partitions, err := w.catalog.PartitionsByID(ctx, ids)
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	var due []*catalog.Partition
	for _, id := range ids {
		if p := partitions[id]; p != nil {
			due = append(due, p)
		}
	}
	return due, nil
}

// clearReplayFlag removes the flag of a group without replays in the background. After a failure, the next pop does.
func (w *watch) clearReplayFlag(s *readySet, q *catalog.Queue) {
	if s.replays.clearing.Swap(true) {
		return
	}

	w.crew.Go(func() {
		defer s.replays.clearing.Store(false)

		ctx, cancel := w.contextOf(s, w.timing.Database)
		defer cancel()
		if err := w.slots.ForQueue(ctx, q.Activity, func() error { return w.db.PublishGroupLimits(ctx, q.ID) }); err == nil {
			w.groupLimitsChanged(ctx, q.QueueKey, q.ID)
		}
	})
}
