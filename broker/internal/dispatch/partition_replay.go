package dispatch

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch/readyset"
	"waggle/pg"
)

// ErrReplayDue restarts a waiting pop so that it looks for a replay.
var ErrReplayDue = errors.New("a replay may be due")

// replayState is what a set with partition delivery knows of its group's replayed dead letters.
type replayState struct {
	// hasNews asks the next dispatch to look for replays on behalf of waiting pops. isProbing says that it is doing so.
	hasNews, isProbing bool
	// yields lets the next pop claim first, so that a replay which keeps failing does not starve other partitions.
	yields bool
	// isClearing says that the group's flag is being removed from the queue's options.
	isClearing atomic.Bool
}

// ReplayClaim is one attempt to lease a replay. Its methods take the lock themselves.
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

// ReplayClaims returns an attempt for each set that may have replays.
func (d *Dispatcher) ReplayClaims(c *Call, sets []*ReadySet) (attempts []ReplayClaim) {
	d.mu.Lock()
	defer d.unlock()
	for _, s := range sets {
		m, hasPartitionDelivery := s.mode.(*partitionMode)
		if !hasPartitionDelivery || !m.mayHaveReplays() {
			continue
		}
		if !d.isFull() && m.replays.yields && s.partitions.Count(readyset.Ready) > 0 {
			m.replays.yields = false
			continue
		}

		c.partition.triedReplays = append(c.partition.triedReplays, s)
		if !d.isFull() {
			attempts = append(attempts, ReplayClaim{Call: c, Set: s, Queue: s.queue})
		}
	}
	return attempts
}

// Due returns some partitions whose first replay can be leased.
func (a *ReplayClaim) Due(ctx context.Context) (due []*catalog.Partition, _ error) {
	s, d := a.Set, a.Set.dispatcher
	ids, hasReplays, err := d.db.DueReplays(ctx, pg.ReplayQuery{
		Queue: s.key.queue, Group: s.key.group, GroupName: s.name, Partitions: a.Partitions, Lease: a.Lease,
	})
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	if !hasReplays && !a.state().isClearing.Swap(true) {
		d.tasks.Go(a.clearFlag)
	}

	partitions, err := d.catalog.PartitionsByID(ctx, ids)
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	for _, id := range ids {
		if p := partitions[id]; p != nil {
			due = append(due, p)
		}
	}
	return due, nil
}

// Delivered serves the other waiting pops, because other partitions may have replays too.
func (a *ReplayClaim) Delivered(attempt int) {
	a.Set.update(func() {
		a.state().yields = attempt > 1
		a.state().hasNews = true
	})
}

func (a *ReplayClaim) state() *replayState { return &a.Set.mode.(*partitionMode).replays }

// clearFlag removes the flag of a group without replays. After a failure, the next pop does.
func (a *ReplayClaim) clearFlag() {
	defer a.state().isClearing.Store(false)
	d, q := a.Set.dispatcher, a.Queue
	ctx, cancel := a.Set.background(d.timing.Database)
	defer cancel()

	err := d.partitions.slots.ForQueue(ctx, q.Activity, func() error { return d.db.PublishGroupLimits(ctx, q.ID) })
	if err == nil {
		d.wakes.GroupLimitsChanged(ctx, q.QueueKey, q.ID)
	}
}

func (m *partitionMode) mayHaveReplays() bool { return m.limit().Replays && !m.isPaused() }

func (m *partitionMode) hasUntriedReplays(c *Call) bool {
	return m.mayHaveReplays() && !slices.Contains(c.partition.triedReplays, m.set)
}

// offerReplays looks for due replays in the background, and restarts long polls that can take them.
func (m *partitionMode) offerReplays() {
	s := m.set
	if m.replays.isProbing {
		return
	}
	m.replays.hasNews = false
	if s.waiters.count == 0 || m.isPaused() {
		return
	}

	probe := &ReplayClaim{Set: s, Queue: s.queue}
	if s.waiters.unpinned.Len() == 0 {
		probe.Partitions = []int64{}
		for name := range s.waiters.pinned {
			if p := s.cachedPartition(name); p != nil {
				probe.Partitions = append(probe.Partitions, p.ID)
			}
		}
	}
	m.replays.isProbing = m.d.tasks.Go(func() { m.probeReplays(probe) })
}

// probeReplays takes the lock itself.
func (m *partitionMode) probeReplays(probe *ReplayClaim) {
	ctx, cancel := m.set.background(m.d.timing.Database)
	defer cancel()
	due, _ := probe.Due(ctx) // after an error, the next poll tries again

	m.set.update(func() {
		m.replays.isProbing = false
		for _, p := range due {
			m.restartForReplay(p.Name)
		}
	})
}

// restartForReplay restarts the oldest long poll that can take from the partition, preferably a pinned one.
func (m *partitionMode) restartForReplay(line string) {
	if m.set.waiters.line(line) == nil {
		line = anyPartition
	}
	for c := range m.set.waiters.in(line) {
		if c.req.Wait && c.phase == waiting {
			c.finish(Outcome{err: ErrReplayDue})
			return
		}
	}
}
