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

func (d *Dispatcher) wake() { chans.Signal(d.signal) }

// Find returns the group's ready set, or nil, and updates the set to this version of the queue.
func (d *Dispatcher) Find(q *catalog.Queue, group string) *ReadySet {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.named[namedSet{q.ID, group}]
	if s == nil || !q.SameRow(s.queue) {
		return nil
	}
	s.use(q)
	return s
}

// FindRegistered is Find for a registered group, whose set covers all partitions.
func (d *Dispatcher) FindRegistered(q *catalog.Queue, group string) *ReadySet {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.named[namedSet{q.ID, group}]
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
func (d *Dispatcher) Open(q *catalog.Queue, name string, group pg.Group) (*ReadySet, error) {
	d.mu.Lock()
	if !d.db.IsCurrent(q.History) {
		d.mu.Unlock()
		return nil, contract.ErrGone
	}
	s := d.sets[setKey{q.ID, group.ID}]
	fresh := s == nil || s.messages != nil && s.messages.mode != contract.Delivery(group.Settings.Delivery)
	switch {
	case fresh:
		s = d.add(q, name, group)
	case group.Registered && !s.group.Registered:
		// Pops of single partitions made the set; now it must know all of them.
		s.group, s.made, fresh = group, time.Now(), true
		s.buildAnew()
	}
	s.use(q)
	d.mu.Unlock()
	if fresh && group.Registered {
		if !d.tasks.Go(func() { d.build(s) }) {
			d.buildFailed(s, contract.ErrClosed)
		}
		time.AfterFunc(d.timing.FirstPageWait, func() {
			d.mu.Lock()
			d.serveAndUnlock(s)
		})
	}
	d.wake()
	return s, nil
}

// setsOf returns the sets of a queue whose ID is from the given history. It is called with mu held.
func (d *Dispatcher) setsOf(history pg.History, queue int64) []*ReadySet {
	if !d.db.IsCurrent(history) {
		return nil
	}
	return d.byQueue[queue]
}

// contextOf returns a context for background work with the row IDs of a set.
func (d *Dispatcher) contextOf(s *ReadySet, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(pg.InHistory(d.tasks.Context(), s.history), timeout)
}

// add is called with mu held.
func (d *Dispatcher) add(q *catalog.Queue, name string, group pg.Group) *ReadySet {
	if old := d.named[namedSet{q.ID, name}]; old != nil {
		d.remove(old, contract.ErrGone) // the group was deleted and made anew
	}
	d.Interested(q.QueueKey)
	s := newReadySet(q, name, group, d.timing)
	if pg.TracksMessages(group.ID) {
		s.messages = newMessageSet(contract.Delivery(group.Settings.Delivery))
	}
	d.sets[s.key] = s
	d.byQueue[q.ID] = append(d.byQueue[q.ID], s)
	d.named[namedSet{q.ID, name}] = s
	if ids := d.hintable.Get(q.QueueKey); !slices.Contains(ids, q.ID) {
		d.hintable.Set(q.QueueKey, append(ids, q.ID))
	}
	if !group.Registered {
		close(s.built)
	}
	return s
}

// remove takes the set away and ends its calls; called with mu held.
func (d *Dispatcher) remove(s *ReadySet, err error) {
	if s.gone {
		return
	}
	s.gone = true
	s.messages.stop()
	delete(d.sets, s.key)
	delete(d.named, namedSet{s.key.queue, s.name})
	d.byQueue[s.key.queue] = slices.DeleteFunc(d.byQueue[s.key.queue], func(other *ReadySet) bool { return other == s })
	if len(d.byQueue[s.key.queue]) == 0 {
		delete(d.byQueue, s.key.queue)
		d.unlist(s)
	}
	for _, l := range append(slices.Collect(maps.Values(s.pinned)), s.parked) {
		for l.Len() > 0 {
			d.interrupt(l.Front().Value.(*Call), err)
		}
	}
	for _, e := range s.entries {
		e.become(idle)
	}
	if len(d.sets) == 0 {
		d.since = time.Time{}
	}
}

// unlist takes the queue of the set, its last one, away from what hints find.
func (d *Dispatcher) unlist(s *ReadySet) {
	key := s.queue.QueueKey
	ids := slices.DeleteFunc(d.hintable.Get(key), func(id int64) bool { return id == s.key.queue })
	if len(ids) > 0 {
		d.hintable.Set(key, ids)
		return
	}
	d.hintable.Delete(key)
}

// forget drops every set: they speak of rows of another history. Their calls begin anew.
func (d *Dispatcher) forget() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range slices.Collect(maps.Values(d.sets)) {
		d.remove(s, contract.ErrGone)
	}
	d.newest = 0
}

// QueueDeleted drops the sets of the queue with the row ID. Their calls end with ErrGone.
func (d *Dispatcher) QueueDeleted(id int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range slices.Clone(d.byQueue[id]) {
		d.remove(s, contract.ErrGone)
	}
}

// Appended implements commit.Dispatcher.
func (d *Dispatcher) Appended(q *catalog.Queue, p *catalog.Partition, first, newest int64, claimed []int64) []int64 {
	d.logs.Hint(&q.Tenant, q.Name, p.Name)
	d.mu.Lock()
	var jobs []*Claim
	for _, s := range d.setsOf(q.History, q.ID) {
		switch {
		case s.messages == nil:
			s.entry(p).mark(newest)
		case slices.Contains(claimed, s.key.group):
			s.entry(p).passed(newest)
		case d.appended(s, p, delivery.Span{First: first, End: newest + 1}):
			claimed = append(claimed, s.key.group)
		}
		jobs = append(jobs, d.dispatch(s)...)
	}
	if !d.missing.IsEmpty() {
		d.missing.Appeared(q.QueueKey)
	}
	if len(d.discoveries) > 0 && q.ID > d.newest {
		d.newest = q.ID
		d.lookSoon()
	}
	d.mu.Unlock()
	d.send(jobs)
	return claimed
}

// markHinted notes a hint: the partition may have something, for every group of its queue but the given ones.
func (d *Dispatcher) markHinted(p *catalog.Partition, except ...int64) {
	d.mu.Lock()
	var jobs []*Claim
	for _, s := range d.setsOf(p.History, p.QueueID) {
		if slices.Contains(except, s.key.group) {
			continue
		}
		s.entry(p).mark(-1)
		jobs = append(jobs, d.dispatch(s)...)
	}
	d.mu.Unlock()
	d.send(jobs)
}

// Released offers a partition to pops after its lease has ended with the offset committed. signalled says that later
// messages must be delivered again. generation is the group's during the lease; after a seek, committed is ignored. The
// result says whether messages may be left that no local pop takes, in which case the caller wakes the peers.
func (d *Dispatcher) Released(
	q *catalog.Queue, p *catalog.Partition, group, generation, committed int64, signalled bool,
) (left bool) {
	d.mu.Lock()
	left = true
	var jobs []*Claim
	if s := d.sets[setKey{q.ID, group}]; s != nil && s.history == q.History {
		e := s.entry(p)
		if generation < s.group.Generation {
			e.mark(-1)
		} else {
			e.released(committed, signalled)
		}
		s.replays.news = s.limit().Replays
		jobs = d.dispatch(s)
		left = e.state == ready
	}
	d.mu.Unlock()
	d.send(jobs)
	return left
}

// Probe makes the next pop try the partition, even if it seems empty or leased.
func (d *Dispatcher) Probe(s *ReadySet, p *catalog.Partition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := s.entry(p); !s.gone && (e.state == idle || e.state == leased) {
		e.become(suspect)
	}
}

// Waiting counts the waiting pops.
func (d *Dispatcher) Waiting() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.waiting
}

// ReserveResponse counts a response against Config.AnswerBytes. No claim is made while those are used up.
func (d *Dispatcher) ReserveResponse(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.answering += bytes
}

// ReleaseResponse undoes ReserveResponse, and resumes the claims that waited for it.
func (d *Dispatcher) ReleaseResponse(bytes int64) {
	d.mu.Lock()
	wasFull := d.full()
	d.answering -= bytes
	var jobs []*Claim
	if wasFull && !d.full() {
		for _, s := range d.sets {
			jobs = append(jobs, d.dispatch(s)...)
		}
	}
	d.mu.Unlock()
	d.send(jobs)
}

// full is called with mu held.
func (d *Dispatcher) full() bool { return d.answering >= int64(d.answerBytes) }

// hinted lists, with mu held, the queues of a hint that anything here waits on.
func (d *Dispatcher) hinted(tenant *uuid.UUID, name string) []*catalog.Queue {
	var out []*catalog.Queue
	for _, ids := range d.hintable.Matching(tenant, name) {
		for _, id := range ids {
			out = append(out, d.byQueue[id][0].queue)
		}
	}
	return out
}

// woken notes a wake, and returns the queues whose sets may have to hear of its partition.
func (d *Dispatcher) woken(tenant *uuid.UUID, queue, partition string) []*catalog.Queue {
	d.mu.Lock()
	for key := range d.missing.Matching(tenant, queue) {
		if tenant != nil {
			d.missing.Appeared(key)
		} else {
			d.lookSoon() // it may be another tenant's
		}
	}
	queues := d.hinted(tenant, queue)
	if partition == "" && len(queues) > 0 {
		d.lookSoon()
	}
	d.mu.Unlock()
	return queues
}

// Expect records that the pop has looked for its queues. All messages of a queue that is created from now until
// EndExpecting are new to its group. sets are those that the pop has lost; their queues do not count as created later.
func (d *Dispatcher) Expect(req *Request, c *Call, sets ...*ReadySet) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if req.expecting == nil { // else it begins anew
		req.expecting = c
		d.expecting[c] = struct{}{}
	}
	if req.expecting != c {
		delete(d.expecting, c) // the pop's first call stands for a later one that was displaced
	}
	for _, s := range sets {
		req.expecting.lost = max(req.expecting.lost, s.key.queue)
	}
}

// EndExpecting undoes Expect. After an empty wait, it first gives the client Timing.NextPop to send another pop.
func (d *Dispatcher) EndExpecting(req *Request, empty bool) {
	c := req.expecting
	if c == nil {
		return
	}
	forget := func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.expecting, c)
	}
	if req.Wait && empty {
		time.AfterFunc(d.timing.NextPop, forget)
	} else {
		forget()
	}
}

// Expected reports whether the queue was created while a pop of the group was waiting for it here. If partition is not
// empty, pops of other partitions do not count.
func (d *Dispatcher) Expected(q *catalog.Queue, group, partition string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for c := range d.expecting {
		if c.req.Group == group && c.req.covers(q) && q.ID > c.lost && c.expects(q, partition, d.timing) {
			return true
		}
	}
	for _, id := range d.hintable.Get(q.QueueKey) { // some may still wait at the queue whose place this one has taken
		if s := d.named[namedSet{id, group}]; s != nil && id < q.ID {
			for c := range s.calls() {
				if c.expects(q, partition, d.timing) {
					return true
				}
			}
		}
	}
	return false
}

// NewestOffset implements commit.Dispatcher.
func (d *Dispatcher) NewestOffset(p *catalog.Partition, maxAge time.Duration) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	sets := d.setsOf(p.History, p.QueueID)
	if len(sets) == 0 || time.Since(d.looked) > maxAge {
		return -1
	}
	if e := sets[0].entries[p.ID]; e != nil {
		return e.newest
	}
	return -1
}
