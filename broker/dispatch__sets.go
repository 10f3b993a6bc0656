package broker

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/internal/lib/chans"
	"waggle/pg"
)

type namedSet struct {
	queue int64
	group string
}

func (w *watch) wake() { chans.Signal(w.signal) }

// find returns the set of the queue's group if there is one.
func (w *watch) find(q *catalog.Queue, group string) *readySet {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.named[namedSet{q.ID, group}]
	if s == nil || !q.SameRow(s.queue) {
		return nil
	}
	s.use(q)
	return s
}

// findRegistered is find for groups that are registered.
func (w *watch) findRegistered(q *catalog.Queue, group string) *readySet {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.named[namedSet{q.ID, group}]
	if s == nil || !q.SameRow(s.queue) || !s.group.Registered {
		return nil
	}
	s.use(q)
	return s
}

func (s *readySet) use(q *catalog.Queue) {
	s.used = time.Now()
	if q.Version > s.queue.Version {
		s.configured(q)
	}
}

// configured lets what was delayed be tried again: the delay may have been shortened.
func (s *readySet) configured(q *catalog.Queue) {
	s.queue = q
	s.throttle.reset()
	s.replays.news = s.limit().Replays
	if s.messages != nil {
		s.messages.stale = true
	}
	for e := range s.delayed {
		e.become(ready)
	}
}

// open returns the set of the queue's group, making it. A registered group's set is filled in the background.
// It returns contract.ErrGone for a queue of a past history.
func (w *watch) open(q *catalog.Queue, name string, group pg.Group) (*readySet, error) {
	w.mu.Lock()
	if !w.db.IsCurrent(q.History) {
		w.mu.Unlock()
		return nil, contract.ErrGone
	}
	s := w.sets[setKey{q.ID, group.ID}]
	fresh := s == nil || s.messages != nil && s.messages.mode != contract.Delivery(group.Settings.Delivery)
	switch {
	case fresh:
		s = w.add(q, name, group)
	case group.Registered && !s.group.Registered:
		// Pops of single partitions made the set; now it must know all of them.
		s.group, s.made, fresh = group, time.Now(), true
		s.buildAnew()
	}
	s.use(q)
	w.mu.Unlock()
	if fresh && group.Registered {
		if !w.crew.Go(func() { w.build(s) }) {
			w.buildFailed(s, contract.ErrClosed)
		}
		time.AfterFunc(w.timing.FirstPageWait, func() {
			w.mu.Lock()
			w.serveAndUnlock(s)
		})
	}
	w.wake()
	return s, nil
}

// setsOf returns the sets of a queue whose ID is from the given history. It is called with mu held.
func (w *watch) setsOf(history pg.History, queue int64) []*readySet {
	if !w.db.IsCurrent(history) {
		return nil
	}
	return w.byQueue[queue]
}

// contextOf returns a context for background work with the row IDs of a set.
func (w *watch) contextOf(s *readySet, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(pg.InHistory(w.crew.Context(), s.history), timeout)
}

// add is called with mu held.
func (w *watch) add(q *catalog.Queue, name string, group pg.Group) *readySet {
	if old := w.named[namedSet{q.ID, name}]; old != nil {
		w.remove(old, contract.ErrGone) // the group was deleted and made anew
	}
	w.interested(q.QueueKey)
	s := newReadySet(q, name, group, w.timing)
	if pg.TracksMessages(group.ID) {
		s.messages = newMessageSet(contract.Delivery(group.Settings.Delivery))
	}
	w.sets[s.key] = s
	w.byQueue[q.ID] = append(w.byQueue[q.ID], s)
	w.named[namedSet{q.ID, name}] = s
	if ids := w.hintable.Get(q.QueueKey); !slices.Contains(ids, q.ID) {
		w.hintable.Set(q.QueueKey, append(ids, q.ID))
	}
	if !group.Registered {
		close(s.built)
	}
	return s
}

// remove takes the set away and ends its calls; called with mu held.
func (w *watch) remove(s *readySet, err error) {
	if s.gone {
		return
	}
	s.gone = true
	s.messages.stop()
	delete(w.sets, s.key)
	delete(w.named, namedSet{s.key.queue, s.name})
	w.byQueue[s.key.queue] = slices.DeleteFunc(w.byQueue[s.key.queue], func(other *readySet) bool { return other == s })
	if len(w.byQueue[s.key.queue]) == 0 {
		delete(w.byQueue, s.key.queue)
		w.unlist(s)
	}
	for _, l := range append(slices.Collect(maps.Values(s.pinned)), s.parked) {
		for l.Len() > 0 {
			w.interrupt(l.Front().Value.(*popCall), err)
		}
	}
	for _, e := range s.entries {
		e.become(idle)
	}
	if len(w.sets) == 0 {
		w.since = time.Time{}
	}
}

// unlist takes the queue of the set, its last one, away from what hints find.
func (w *watch) unlist(s *readySet) {
	key := s.queue.QueueKey
	ids := slices.DeleteFunc(w.hintable.Get(key), func(id int64) bool { return id == s.key.queue })
	if len(ids) > 0 {
		w.hintable.Set(key, ids)
		return
	}
	w.hintable.Delete(key)
}

// forget drops every set: they speak of rows of another history. Their calls begin anew.
func (w *watch) forget() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range slices.Collect(maps.Values(w.sets)) {
		w.remove(s, contract.ErrGone)
	}
	w.newest = 0
}

// queueGone ends what waits on a deleted queue.
func (w *watch) queueGone(id int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range slices.Clone(w.byQueue[id]) {
		w.remove(s, contract.ErrGone)
	}
}

// written notes an append of this broker. To the groups that have claimed it already, it adds those for which it
// reserves the partition.
func (w *watch) Appended(q *catalog.Queue, p *catalog.Partition, first, newest int64, claimed []int64) []int64 {
	w.logs.Hint(&q.Tenant, q.Name, p.Name)
	w.mu.Lock()
	var jobs []*claimJob
	for _, s := range w.setsOf(q.History, q.ID) {
		switch {
		case s.messages == nil:
			s.entry(p).mark(newest)
		case slices.Contains(claimed, s.key.group):
			s.entry(p).passed(newest)
		case w.appended(s, p, delivery.Span{First: first, End: newest + 1}):
			claimed = append(claimed, s.key.group)
		}
		jobs = append(jobs, w.dispatch(s)...)
	}
	if !w.missing.IsEmpty() {
		w.appeared(q.QueueKey)
	}
	if len(w.discoveries) > 0 && q.ID > w.newest {
		w.newest = q.ID
		w.lookSoon()
	}
	w.mu.Unlock()
	w.send(jobs)
	return claimed
}

// markHinted notes a hint: the partition may have something, for every group of its queue but the given ones.
func (w *watch) markHinted(p *catalog.Partition, except ...int64) {
	w.mu.Lock()
	var jobs []*claimJob
	for _, s := range w.setsOf(p.History, p.QueueID) {
		if slices.Contains(except, s.key.group) {
			continue
		}
		s.entry(p).mark(-1)
		jobs = append(jobs, w.dispatch(s)...)
	}
	w.mu.Unlock()
	w.send(jobs)
}

// released notes that the group's lease on the partition has ended. It reports whether there is more for the group
// and nobody here to take it; where no pop of the group was seen, that is not known, and others are to find out.
// generation is that of the group while the lease was live: where cursors were moved since, committed says nothing.
func (w *watch) released(q *catalog.Queue, p *catalog.Partition, group, generation, committed int64, signalled bool) (left bool) {
	w.mu.Lock()
	left = true
	var jobs []*claimJob
	if s := w.sets[setKey{q.ID, group}]; s != nil && s.history == q.History {
		e := s.entry(p)
		if generation < s.group.Generation {
			e.mark(-1)
		} else {
			e.released(committed, signalled)
		}
		s.replays.news = s.limit().Replays
		jobs = w.dispatch(s)
		left = e.state == ready
	}
	w.mu.Unlock()
	w.send(jobs)
	return left
}

// suspectOne makes the entry one to be tried, whatever is remembered of it.
func (w *watch) suspectOne(s *readySet, p *catalog.Partition) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e := s.entry(p); !s.gone && (e.state == idle || e.state == leased) {
		e.become(suspect)
	}
}

// parkedCount is the number of calls that wait.
func (w *watch) parkedCount() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.waiting
}

// took and answered keep the account of answers that clients have not taken yet.
func (w *watch) took(bytes int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.answering += bytes
}

func (w *watch) answered(bytes int64) {
	w.mu.Lock()
	wasFull := w.full()
	w.answering -= bytes
	var jobs []*claimJob
	if wasFull && !w.full() {
		for _, s := range w.sets {
			jobs = append(jobs, w.dispatch(s)...)
		}
	}
	w.mu.Unlock()
	w.send(jobs)
}

// full is called with mu held.
func (w *watch) full() bool { return w.answering >= int64(w.answerBytes) }

// hinted lists, with mu held, the queues of a hint that anything here waits on.
func (w *watch) hinted(tenant *uuid.UUID, name string) []*catalog.Queue {
	var out []*catalog.Queue
	for _, ids := range w.hintable.Matching(tenant, name) {
		for _, id := range ids {
			out = append(out, w.byQueue[id][0].queue)
		}
	}
	return out
}

// woken notes a wake, and returns the queues whose sets may have to hear of its partition.
func (w *watch) woken(tenant *uuid.UUID, queue, partition string) []*catalog.Queue {
	w.mu.Lock()
	for key := range w.missing.Matching(tenant, queue) {
		if tenant != nil {
			w.appeared(key)
		} else {
			w.lookSoon() // it may be another tenant's
		}
	}
	queues := w.hinted(tenant, queue)
	if partition == "" && len(queues) > 0 {
		w.lookSoon()
	}
	w.mu.Unlock()
	return queues
}

// expect notes that the pop has looked for queues. Those that are made until it is answered, or until expectNoMore
// forgets it, are new to its group, whichever pop finds them. Sets are those that it has waited at until they were
// gone: their queues are not new to it.
func (w *watch) expect(req *popRequest, c *popCall, sets ...*readySet) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if req.expecting == nil { // else it begins anew
		req.expecting = c
		w.expecting[c] = struct{}{}
	}
	if req.expecting != c {
		delete(w.expecting, c) // the pop's first call stands for a later one that was displaced
	}
	for _, s := range sets {
		req.expecting.lost = max(req.expecting.lost, s.key.queue)
	}
}

// expectNoMore ends what expect began. After an empty wait, it first gives the client time for its next pop.
func (w *watch) expectNoMore(req *popRequest, empty bool) {
	c := req.expecting
	if c == nil {
		return
	}
	forget := func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.expecting, c)
	}
	if req.Wait && empty {
		time.AfterFunc(w.timing.NextPop, forget)
	} else {
		forget()
	}
}

// expected tells whether the queue was made while a pop of the group waited here that would take from it: from the
// partition, if one is named.
func (w *watch) expected(q *catalog.Queue, group, partition string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for c := range w.expecting {
		if c.req.Group == group && c.req.covers(q) && q.ID > c.lost && c.expects(q, partition, w.timing) {
			return true
		}
	}
	for _, id := range w.hintable.Get(q.QueueKey) { // some may still wait at the queue whose place this one has taken
		if s := w.named[namedSet{id, group}]; s != nil && id < q.ID {
			for c := range s.calls() {
				if c.expects(q, partition, w.timing) {
					return true
				}
			}
		}
	}
	return false
}

// NewestOffset implements commit.Dispatcher.
func (w *watch) NewestOffset(p *catalog.Partition, maxAge time.Duration) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	sets := w.setsOf(p.History, p.QueueID)
	if len(sets) == 0 || time.Since(w.looked) > maxAge {
		return -1
	}
	if e := sets[0].entries[p.ID]; e != nil {
		return e.newest
	}
	return -1
}
