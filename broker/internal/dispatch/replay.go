package dispatch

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

// ErrReplayDue restarts a waiting pop so that it looks for a replay.
var ErrReplayDue = errors.New("a replay may be due")

// replayState is what a ready set knows of its group's replays. It is guarded by Dispatcher.mu.
type replayState struct {
	// news asks the next dispatch to look for replays on behalf of waiting pops. probing says that this is under way.
	news, probing bool
	// yield lets the next pop claim first, so that a replay which keeps failing does not starve other partitions.
	yield bool
	// clearing says that the flag is being removed from the queue's options.
	clearing atomic.Bool
}

// ReplayClaim is one attempt to lease a replay.
type ReplayClaim struct {
	// Call is the pop, Set its group's ready set, and Queue the version to check.
	Call  *Call
	Set   *ReadySet
	Queue *catalog.Queue
	// Partitions has the row IDs to try, or is nil for all.
	Partitions []int64
	// Lease and Results are those of a claim that the replay may replace.
	Lease   uuid.UUID
	Results []pg.Claiming
}

// offerReplays looks for due replays in the background, and restarts long polls that can take them. It is called with
// mu held.
func (d *Dispatcher) offerReplays(s *ReadySet) {
	if s.replays.probing {
		return
	}
	s.replays.news = false
	if s.waiters() == 0 || s.paused() {
		return
	}

	attempt := &ReplayClaim{Set: s, Queue: s.queue}
	if s.parked.Len() == 0 {
		attempt.Partitions = []int64{}
		for name := range s.pinned {
			if p := d.catalog.CachedPartition(catalog.PartitionKey{QueueID: s.key.queue, Name: name}); p != nil {
				attempt.Partitions = append(attempt.Partitions, p.ID)
			}
		}
	}
	s.replays.probing = d.tasks.Go(func() { d.probeReplays(attempt) })
}

func (d *Dispatcher) probeReplays(attempt *ReplayClaim) {
	ctx, cancel := d.contextOf(attempt.Set, d.timing.Database)
	defer cancel()
	due, _ := d.DueReplays(ctx, attempt) // after an error, the next poll tries again

	s := attempt.Set
	d.mu.Lock()
	s.replays.probing = false
	for _, p := range due {
		d.restartForReplay(cmp.Or(s.pinned[p.Name], s.parked))
	}
	d.serveAndUnlock(s)
}

// restartForReplay restarts the oldest long poll of the list. It is called with mu held.
func (d *Dispatcher) restartForReplay(calls *list.List) {
	for at := calls.Front(); at != nil; at = at.Next() {
		if c := at.Value.(*Call); c.req.Wait && !c.claiming && !c.concluding && !c.leaving {
			d.finish(c, Outcome{err: ErrReplayDue})
			return
		}
	}
}

// missedReplays reports whether the call has yet to look for the replays of a set. It is called with mu held.
func (c *Call) missedReplays(sets []*ReadySet) bool {
	return slices.ContainsFunc(sets, func(s *ReadySet) bool {
		return !s.gone && s.limit().Replays && !s.paused() && !slices.Contains(c.triedReplays, s)
	})
}

// ReplayClaims returns an attempt for each set that may have replays.
func (d *Dispatcher) ReplayClaims(c *Call, sets []*ReadySet) []ReplayClaim {
	d.mu.Lock()
	defer d.mu.Unlock()

	var attempts []ReplayClaim
	for _, s := range sets {
		switch {
		case !s.limit().Replays || s.paused():
		case d.full():
			c.triedReplays = append(c.triedReplays, s)
		case s.replays.yield && s.ready.Len() > 0:
			s.replays.yield = false
		default:
			c.triedReplays = append(c.triedReplays, s)
			attempts = append(attempts, ReplayClaim{Call: c, Set: s, Queue: s.queue})
		}
	}
	return attempts
}

// ReplayDelivered serves the other waiting pops, because other partitions may have replays too.
func (d *Dispatcher) ReplayDelivered(s *ReadySet, attempt int) {
	d.mu.Lock()
	s.replays.yield = attempt > 1
	s.replays.news = true
	d.serveAndUnlock(s)
}

// DueReplays returns some partitions whose first replay can be leased.
func (d *Dispatcher) DueReplays(ctx context.Context, attempt *ReplayClaim) ([]*catalog.Partition, error) {
	s := attempt.Set
	ids, pending, err := d.db.DueReplays(ctx, pg.ReplayQuery{
		Queue: s.key.queue, Group: s.key.group, GroupName: s.name, Partitions: attempt.Partitions, Lease: attempt.Lease,
	})
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	if !pending {
		d.clearReplayFlag(s, attempt.Queue)
	}

	partitions, err := d.catalog.PartitionsByID(ctx, ids)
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
func (d *Dispatcher) clearReplayFlag(s *ReadySet, q *catalog.Queue) {
	if s.replays.clearing.Swap(true) {
		return
	}

	d.tasks.Go(func() {
		defer s.replays.clearing.Store(false)

		ctx, cancel := d.contextOf(s, d.timing.Database)
		defer cancel()
		if err := d.slots.ForQueue(ctx, q.Activity, func() error {
			return d.db.PublishGroupLimits(ctx, q.ID)
		}); err == nil {
			d.GroupLimitsChanged(ctx, q.QueueKey, q.ID)
		}
	})
}
