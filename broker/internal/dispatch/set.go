package dispatch

import (
	"context"
	"sync/atomic"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/dispatch/poller"
	"waggle/broker/internal/dispatch/readyset"
	"waggle/broker/internal/filter"
	"waggle/pg"
)

// ReadySet has, for one group of one queue, the partitions that may have messages and the pops that wait for them.
// Its exported methods are safe for concurrent use. The others, unless they say otherwise, need Dispatcher.mu.
type ReadySet struct {
	// These never change. history is that of all row IDs in the set.
	dispatcher *Dispatcher
	history    pg.History
	key        setKey
	name       string
	mode       mode
	watch      *poller.Watch

	queue      *catalog.Queue
	group      pg.Group
	partitions *readyset.Set
	waiters    waiters
	loading    loading
	// retries fires at the next deadline of partitions.
	retries alarm

	createdAt, usedAt, prunedAt time.Time
	// isQuiet says that full polls can skip the set, unless its queue changes or its mode needs them.
	isQuiet   bool
	isDropped bool

	filter atomic.Pointer[cachedFilter]
	// storeIsFailing says that the last download failed or was slow.
	storeIsFailing atomic.Bool
}

type cachedFilter struct {
	compiled     *filter.Filter
	queueVersion int64
}

func newReadySet(d *Dispatcher, q *catalog.Queue, name string, group pg.Group) *ReadySet {
	now := time.Now()
	s := &ReadySet{
		dispatcher: d, history: q.History, key: setKey{q.ID, group.ID}, name: name,
		watch: d.poller.Watch(q.ID, group.ID), queue: q, group: group, partitions: readyset.New(),
		createdAt: now, usedAt: now, prunedAt: now,
	}
	s.mode = newMode(s)
	return s
}

// QueueID returns the row ID of the queue.
func (s *ReadySet) QueueID() int64 { return s.key.queue }

// GroupID returns the row ID of the consumer group.
func (s *ReadySet) GroupID() int64 { return s.key.group }

// Name returns the name of the consumer group.
func (s *ReadySet) Name() string { return s.name }

// GroupRef names the group for the delivery engine.
func (s *ReadySet) GroupRef() delivery.GroupRef {
	return delivery.GroupRef{ID: s.key.group, Queue: s.key.queue, Name: s.name, History: s.history}
}

// Mode returns the group's delivery mode. It never changes: a group with a new mode gets a new set.
func (s *ReadySet) Mode() contract.Delivery { return s.mode.name() }

// Serves reports whether the set has the mode. It is false for a nil set.
func (s *ReadySet) Serves(mode contract.Delivery) bool { return s != nil && s.Mode() == mode }

// Probe makes the next pop try the partition, even if it seems empty or leased.
func (s *ReadySet) Probe(p *catalog.Partition) {
	s.dispatcher.mu.Lock()
	defer s.dispatcher.unlock()
	if e := s.partitions.Entry(p); !s.isDropped && e.State() != readyset.Delayed {
		e.Recheck()
	}
}

// CachedFilter returns the group's compiled filter, which may be nil, if it is as new as that version of the queue.
func (s *ReadySet) CachedFilter(queueVersion int64) (_ *filter.Filter, found bool) {
	cached := s.filter.Load()
	if cached == nil || cached.queueVersion < queueVersion {
		return nil, false
	}
	return cached.compiled, true
}

// CacheFilter stores a filter that was read after that version of the queue.
func (s *ReadySet) CacheFilter(compiled *filter.Filter, queueVersion int64) {
	s.filter.Store(&cachedFilter{compiled: compiled, queueVersion: queueVersion})
}

// dispatch makes all claims that are possible now. It must follow every event that may allow one.
func (s *ReadySet) dispatch() {
	s.mode.dispatch()
	s.scheduleRetries()
}

func (s *ReadySet) scheduleRetries() {
	if deadline := s.partitions.NextDeadline(); !deadline.IsZero() {
		s.setAlarm(&s.retries, deadline, func() { s.partitions.Advance(time.Now()) })
	}
}

// update locks the dispatcher, applies a change, and dispatches.
func (s *ReadySet) update(change func()) {
	s.dispatcher.mu.Lock()
	defer s.dispatcher.unlock()
	change()
	s.dispatch()
}

// background returns a context for work with the set's row IDs that no request owns. It needs no lock.
func (s *ReadySet) background(timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(pg.InHistory(s.dispatcher.tasks.Context(), s.history), timeout)
}

// cachedPartition returns nil for a partition that this broker has not met.
func (s *ReadySet) cachedPartition(name string) *catalog.Partition {
	return s.dispatcher.catalog.CachedPartition(catalog.PartitionKey{QueueID: s.key.queue, Name: name})
}

func (s *ReadySet) use(q *catalog.Queue) {
	s.usedAt = time.Now()
	if q.Version > s.queue.Version {
		s.reconfigure(q)
	}
}

// reconfigure takes new options, which may have a shorter delay.
func (s *ReadySet) reconfigure(q *catalog.Queue) {
	s.queue = q
	s.mode.notice(optionsLoaded)
	s.partitions.MoveAll(readyset.Delayed, readyset.Ready)
}

// recheckFor offers partitions that have not been tried since the call arrived. Another broker may have ended their
// lease or shortened their delay, and its hint may be lost.
func (s *ReadySet) recheckFor(c *Call) {
	left := maxCandidates
	for _, state := range []readyset.State{readyset.Leased, readyset.Delayed} {
		for e := range s.partitions.In(state) {
			if left == 0 {
				return
			}
			if e.TriedAt().Before(c.arrived) && c.accepts(e) {
				e.Recheck()
				left--
			}
		}
	}
}

func (s *ReadySet) prune(now time.Time) {
	timing := s.dispatcher.timing
	if now.Sub(s.prunedAt) >= timing.PruneInterval {
		s.prunedAt = now
		s.partitions.Prune(now.Add(-timing.PruneAge))
	}
}

// drop removes the set from its dispatcher, and ends its calls with the error.
func (s *ReadySet) drop(err error) {
	if s.isDropped {
		return
	}
	s.isDropped = true
	s.dispatcher.sets.remove(s)
	s.dispatcher.poller.Unwatch(s.watch)

	s.mode.notice(dropped)
	s.retries.stop()
	for c := range s.waiters.all() {
		c.interrupt(err)
	}
	s.partitions.Clear()
}

// alarm is a timer of a ready set that keeps the earliest time that it is given.
type alarm struct {
	timer *time.Timer
	// at is zero unless the timer is running.
	at time.Time
}

// setAlarm calls fire at the time and then dispatches, unless the alarm is already set to fire by then.
func (s *ReadySet) setAlarm(a *alarm, at time.Time, fire func()) {
	if s.isDropped || !a.at.IsZero() && !a.at.After(at) {
		return
	}

	a.stop()
	a.at = at
	a.timer = s.dispatcher.after(time.Until(at), func() {
		if a.at.Equal(at) {
			a.at = time.Time{}
		}
		fire()
		s.dispatch()
	})
}

func (a *alarm) stop() {
	if a.timer != nil {
		a.timer.Stop()
	}
}
