package dispatch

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

func (w *Dispatcher) wake() { chans.Signal(w.signal) }

// Find returns the group's ready set, or nil, and updates the set to this version of the queue.
func (w *Dispatcher) Find(q *catalog.Queue, group string) *ReadySet {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.named[namedSet{q.ID, group}]
	if s == nil || !q.SameRow(s.queue) {
		return nil
	}
	s.use(q)
	return s
}

// FindRegistered is Find for a registered group, whose set covers all partitions.
func (w *Dispatcher) FindRegistered(q *catalog.Queue, group string) *ReadySet {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.named[namedSet{q.ID, group}]
	if s == nil || !q.SameRow(s.queue) || !s.group.Registered {
		return nil
	}
	s.use(q)
	return s
}

func (s *ReadySet) use(q *catalog.Queue) {
	s.used = time.Now()
	if q.Version > s.queue.Version {
		s.configured(q)
	}
}

// configured lets what was delayed be tried again: the delay may have been shortened.
func (s *ReadySet) configured(q *catalog.Queue) {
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

// Open returns the group's ready set, and creates it if needed. That of a registered group loads in the background.
// Open returns ErrGone for a queue of a past history.
func (w *Dispatcher) Open(q *catalog.Queue, name string, group pg.Group) (*ReadySet, error) {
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
func (w *Dispatcher) setsOf(history pg.History, queue int64) []*ReadySet {
	if !w.db.IsCurrent(history) {
		return nil
	}
	return w.byQueue[queue]
}

// contextOf returns a context for background work with the row IDs of a set.
func (w *Dispatcher) contextOf(s *ReadySet, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(pg.InHistory(w.crew.Context(), s.history), timeout)
}

// add is called with mu held.
func (w *Dispatcher) add(q *catalog.Queue, name string, group pg.Group) *ReadySet {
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
func (w *Dispatcher) remove(s *ReadySet, err error) {
	if s.gone {
		return
	}
	s.gone = true
	s.messages.stop()
	delete(w.sets, s.key)
	delete(w.named, namedSet{s.key.queue, s.name})
	w.byQueue[s.key.queue] = slices.DeleteFunc(w.byQueue[s.key.queue], func(other *ReadySet) bool { return other == s })
	if len(w.byQueue[s.key.queue]) == 0 {
		delete(w.byQueue, s.key.queue)
		w.unlist(s)
	}
	for _, l := range append(slices.Collect(maps.Values(s.pinned)), s.parked) {
		for l.Len() > 0 {
			w.interrupt(l.Front().Value.(*Call), err)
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
func (w *Dispatcher) unlist(s *ReadySet) {
	key := s.queue.QueueKey
	ids := slices.DeleteFunc(w.hintable.Get(key), func(id int64) bool { return id == s.key.queue })
	if len(ids) > 0 {
		w.hintable.Set(key, ids)
		return
	}
	w.hintable.Delete(key)
}

// forget drops every set: they speak of rows of another history. Their calls begin anew.
func (w *Dispatcher) forget() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range slices.Collect(maps.Values(w.sets)) {
		w.remove(s, contract.ErrGone)
	}
	w.newest = 0
}

// QueueDeleted drops the sets of the queue with the row ID. Their calls end with ErrGone.
func (w *Dispatcher) QueueDeleted(id int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range slices.Clone(w.byQueue[id]) {
		w.remove(s, contract.ErrGone)
	}
}

// Appended implements commit.Dispatcher.
func (w *Dispatcher) Appended(q *catalog.Queue, p *catalog.Partition, first, newest int64, claimed []int64) []int64 {
	w.logs.Hint(&q.Tenant, q.Name, p.Name)
	w.mu.Lock()
	var jobs []*Claim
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
func (w *Dispatcher) markHinted(p *catalog.Partition, except ...int64) {
	w.mu.Lock()
	var jobs []*Claim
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

// Released offers a partition to pops after its lease has ended with the offset committed. signalled says that later
// messages must be delivered again. generation is the group's during the lease; after a seek, committed is ignored. The
// result says whether messages may be left that no local pop takes, in which case the caller wakes the peers.
func (w *Dispatcher) Released(q *catalog.Queue, p *catalog.Partition, group, generation, committed int64, signalled bool) (left bool) {
	w.mu.Lock()
	left = true
	var jobs []*Claim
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

// Probe makes the next pop try the partition, even if it seems empty or leased.
func (w *Dispatcher) Probe(s *ReadySet, p *catalog.Partition) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e := s.entry(p); !s.gone && (e.state == idle || e.state == leased) {
		e.become(suspect)
	}
}

// Waiting counts the waiting pops.
func (w *Dispatcher) Waiting() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.waiting
}

// ReserveResponse counts a response against Config.AnswerBytes. No claim is made while those are used up.
func (w *Dispatcher) ReserveResponse(bytes int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.answering += bytes
}

// ReleaseResponse undoes ReserveResponse, and resumes the claims that waited for it.
func (w *Dispatcher) ReleaseResponse(bytes int64) {
	w.mu.Lock()
	wasFull := w.full()
	w.answering -= bytes
	var jobs []*Claim
	if wasFull && !w.full() {
		for _, s := range w.sets {
			jobs = append(jobs, w.dispatch(s)...)
		}
	}
	w.mu.Unlock()
	w.send(jobs)
}

// full is called with mu held.
func (w *Dispatcher) full() bool { return w.answering >= int64(w.answerBytes) }

// hinted lists, with mu held, the queues of a hint that anything here waits on.
func (w *Dispatcher) hinted(tenant *uuid.UUID, name string) []*catalog.Queue {
	var out []*catalog.Queue
	for _, ids := range w.hintable.Matching(tenant, name) {
		for _, id := range ids {
			out = append(out, w.byQueue[id][0].queue)
		}
	}
	return out
}

// woken notes a wake, and returns the queues whose sets may have to hear of its partition.
func (w *Dispatcher) woken(tenant *uuid.UUID, queue, partition string) []*catalog.Queue {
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

// Expect records that the pop has looked for its queues. All messages of a queue that is created from now until
// EndExpecting are new to its group. sets are those that the pop has lost; their queues do not count as created later.
func (w *Dispatcher) Expect(req *Request, c *Call, sets ...*ReadySet) {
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

// EndExpecting undoes Expect. After an empty wait, it first gives the client Timing.NextPop to send another pop.
func (w *Dispatcher) EndExpecting(req *Request, empty bool) {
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

// Expected reports whether the queue was created while a pop of the group was waiting for it here. If partition is not
// empty, pops of other partitions do not count.
func (w *Dispatcher) Expected(q *catalog.Queue, group, partition string) bool {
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
func (w *Dispatcher) NewestOffset(p *catalog.Partition, maxAge time.Duration) int64 {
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
