package dispatch

import (
	"context"
	"maps"
	"slices"
	"time"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery/store"
	"waggle/broker/internal/dispatch/poller"
	"waggle/broker/internal/dispatch/readyset"
	"waggle/pg"
	"waggle/pg/changefeed"
)

// maxCursorsPolled bounds the cursors that are read for one call of Appended. Claims find out about the others.
const maxCursorsPolled = 4096

// pollTarget implements poller.Target: it applies what polls find to the ready sets.
type pollTarget struct{ d *Dispatcher }

func (t pollTarget) HasWaiters() bool { return t.d.Waiting() > 0 }

func (t pollTarget) Select(changes changefeed.Changes) (selected []*poller.Watch) {
	d := t.d
	d.mu.Lock()
	defer d.unlock()
	for _, s := range d.sets.byKey {
		if s.mode.needsPoll() || !s.isQuiet || changes.Has(s.key.queue) {
			selected = append(selected, s.watch)
			s.isQuiet = !s.isLoading()
		}
	}

	for c := range d.newQueues.discoveries {
		c.newQueues.isConfirmed = c.newQueues.isConfirmed && changes.OnlyAppends
	}
	return selected
}

// Appended reads the cursors of idle partitions first, because most groups have consumed the messages elsewhere.
func (t pollTarget) Appended(ctx context.Context, written []pg.Written) error {
	d := t.d
	ids := make([]int64, len(written))
	for i, w := range written {
		ids[i] = w.Partition
	}
	partitions, err := d.catalog.PartitionsByID(ctx, ids)
	if err != nil {
		return err
	}

	var idle idleEntries
	d.mu.Lock()
	for _, w := range written {
		if p := partitions[w.Partition]; p != nil {
			for _, s := range d.setsOf(p.History, w.Queue) {
				idle.appended(s.partitions.Entry(p), s.key.group, w.Newest)
			}
		}
	}
	d.unlock()
	if len(idle.entries) == 0 {
		return nil
	}

	areConsumed, err := store.HaveRead(ctx, d.db, idle.groups, idle.ends)
	if err != nil {
		return err
	}

	d.mu.Lock()
	defer d.unlock()
	idle.resolve(areConsumed)
	return nil
}

// idleEntries have new messages up to their ends, unless their groups have consumed those.
type idleEntries struct {
	entries []*readyset.Entry
	groups  []int64
	ends    []store.Place
}

func (i *idleEntries) appended(e *readyset.Entry, group, newest int64) {
	isNews := e.State() == readyset.Idle && newest > e.Newest() && newest >= e.Next()
	if !isNews || len(i.entries) == maxCursorsPolled {
		e.Appended(newest)
		return
	}

	i.entries = append(i.entries, e)
	i.groups = append(i.groups, group)
	i.ends = append(i.ends, store.Place{Partition: e.Partition().ID, Offset: newest})
}

func (i *idleEntries) resolve(areConsumed []bool) {
	now := time.Now()
	for index, e := range i.entries {
		newest := i.ends[index].Offset
		if areConsumed[index] && e.State() == readyset.Idle && newest > e.Newest() {
			e.Consumed(newest, now)
		} else {
			e.Appended(newest)
		}
	}
}

func (t pollTarget) Checked(ctx context.Context, scope poller.Scope, found *pg.Look, mustReload bool) error {
	d := t.d
	d.mu.Lock()
	sets := t.setsRead(scope)
	if scope.IsFull {
		sets = slices.Collect(maps.Values(d.sets.byKey))
	}

	now := time.Now()
	for _, s := range sets {
		generation, exists := s.group.Generation, true
		if scope.Reads[s.watch] {
			generation, exists = found.Generations[s.key.group]
		}
		if exists {
			s.polled(generation, mustReload, now)
		} else {
			s.drop(contract.ErrGone)
		}
	}

	var outdated []int64
	for id, version := range found.Versions {
		if slices.ContainsFunc(d.sets.byQueue[id], func(s *ReadySet) bool { return s.queue.Version < version }) {
			outdated = append(outdated, id)
		}
	}
	d.unlock()
	return t.reloadQueues(ctx, outdated)
}

// polled takes the group's generation, which changes when its cursors are moved, and does the set's periodic work.
func (s *ReadySet) polled(generation int64, mustReload bool, now time.Time) {
	timing := s.dispatcher.timing
	if generation != s.group.Generation || mustReload {
		s.group.Generation = generation
		s.reload()
	} else if s.waiters.count == 0 && now.Sub(s.usedAt) > timing.IdleSetAge {
		s.drop(contract.ErrGone)
		return
	}

	s.partitions.ExpireLeases(now)
	s.prune(now)
	if s.waiters.count == 0 {
		return
	}

	s.usedAt = now
	for e := range s.partitions.In(readyset.Leased) {
		if now.Sub(e.TriedAt()) >= timing.LeaseRetry { // the hint of its release may be lost
			e.Recheck()
		}
	}
	s.mode.notice(leasesChanged)
	s.dispatch()
}

// reloadQueues reads the options that have changed without a hint.
func (t pollTarget) reloadQueues(ctx context.Context, ids []int64) error {
	d := t.d
	for _, id := range ids {
		q, err := d.catalog.Reload(ctx, id)
		if err != nil {
			return err
		}
		if q == nil {
			continue
		}

		d.mu.Lock()
		for _, s := range d.setsOf(q.History, id) {
			if q.Version > s.queue.Version {
				s.reconfigure(q)
				s.dispatch()
			}
		}
		d.unlock()
	}
	return nil
}

func (t pollTarget) Complete(ctx context.Context, scope poller.Scope) error {
	if err := t.pollOpenMessages(ctx, scope); err != nil || !scope.IsFull {
		return err
	}
	if err := t.findMissingQueues(ctx); err != nil {
		return err
	}
	return t.repeatDiscoveries(ctx)
}

// Failed ends the calls that have been waiting for the poll. Those that still have time wait on.
func (t pollTarget) Failed(err error, began time.Time) {
	t.d.mu.Lock()
	defer t.d.unlock()
	for c := range t.d.callsInLine() {
		if c.phase == overdue && c.arrived.Before(began) {
			c.finish(Outcome{err: contract.Unavailable(err)})
		}
	}
}

// setsRead leaves out those that have been dropped during the poll. It is called with mu held.
func (t pollTarget) setsRead(scope poller.Scope) (sets []*ReadySet) {
	for watch := range scope.Reads {
		if s := t.d.sets.byKey[setKey{watch.Queue, watch.Group}]; s != nil && s.watch == watch {
			sets = append(sets, s)
		}
	}
	return sets
}
