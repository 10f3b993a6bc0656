package broker

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/delivery"
	"waggle/internal/lib/chans"
	"waggle/pg"
)

// watch holds the ready sets and the parked pops, hands the one to the other, and looks at the database for what no
// hint told. Entries are handed out disjointly: an entry that a flush works on is not in any list.
type watch struct {
	b *Broker

	mu      sync.Mutex // guards everything below, and what it says in ready.go and park.go
	sets    map[setKey]*readySet
	byQueue map[int64][]*readySet
	named   map[namedSet]*readySet
	// hintable finds the queues that have sets for hints: by id, and more than one where a queue was made anew.
	hintable namedIndex[[]int64]

	seq     uint64
	waiting int // calls that wait
	// missing are the pinned pops whose queue does not exist; discoveries the pops that take any queue of a namespace
	// or task, newest the youngest queue whose first write made them look for others.
	missing     namedIndex[[]chan struct{}]
	discoveries map[*popCall]struct{}
	newest      int64
	// expecting are the pops that have looked for queues and would take from others, parked or not, until expectNoMore forgets them.
	expecting map[*popCall]struct{}

	draining bool
	drained  chan struct{} // closed when draining begins
	// paused keeps every pop empty, and changes with mu held; pauseMoved is closed when it does.
	paused     atomic.Bool
	pauseMoved chan struct{}
	// answering is the size of the answers that clients have not taken yet.
	answering int64

	pending *look
	running *look
	soon    bool      // somebody would like a look
	looked  time.Time // when the last look at the database began that succeeded
	began   time.Time // when the last look began
	failing bool      // the last look failed
	signal  chan struct{}
	// onDemand turns the periodic polls off, and leaves those that a pop or a hint asks for. Only tests set it.
	onDemand bool
	// nextPop is the constant of that name, unless a test has changed it before the first pop.
	nextPop time.Duration
	// since bounds the next look at the log; zero until the first set.
	since time.Time
	late  lateWriters
}

type namedSet struct {
	queue int64
	group string
}

func newWatch(b *Broker) *watch {
	return &watch{
		b: b, sets: map[setKey]*readySet{}, byQueue: map[int64][]*readySet{}, named: map[namedSet]*readySet{},
		hintable: newNamedIndex[[]int64](), missing: newNamedIndex[[]chan struct{}](),
		discoveries: map[*popCall]struct{}{}, expecting: map[*popCall]struct{}{},
		drained: make(chan struct{}), pauseMoved: make(chan struct{}), signal: make(chan struct{}, 1),
		nextPop: nextPop,
	}
}

func (w *watch) wake() { chans.Signal(w.signal) }

// find returns the set of the queue's group if there is one.
func (w *watch) find(q *queue, group string) *readySet {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.named[namedSet{q.id, group}]
	if s == nil || !q.sameRow(s.queue) {
		return nil
	}
	s.use(q)
	return s
}

// findRegistered is find for groups that are registered.
func (w *watch) findRegistered(q *queue, group string) *readySet {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.named[namedSet{q.id, group}]
	if s == nil || !q.sameRow(s.queue) || !s.group.Registered {
		return nil
	}
	s.use(q)
	return s
}

func (s *readySet) use(q *queue) {
	s.used = time.Now()
	if q.version > s.queue.version {
		s.configured(q)
	}
}

// configured lets what was delayed be tried again: the delay may have been shortened.
func (s *readySet) configured(q *queue) {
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
// It returns errGone for a queue of a past history.
func (w *watch) open(q *queue, name string, group pg.Group) (*readySet, error) {
	w.mu.Lock()
	if !w.b.db.IsCurrent(q.history) {
		w.mu.Unlock()
		return nil, errGone
	}
	s := w.sets[setKey{q.id, group.ID}]
	fresh := s == nil || s.messages != nil && s.messages.mode != Delivery(group.Settings.Delivery)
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
		if !w.b.spawn(func() { w.build(s) }) {
			w.buildFailed(s, errClosed)
		}
		time.AfterFunc(firstPageWait, func() {
			w.mu.Lock()
			w.serveAndUnlock(s)
		})
	}
	w.wake()
	return s, nil
}

// setsOf returns the sets of a queue whose ID is from the given history. It is called with mu held.
func (w *watch) setsOf(history pg.History, queue int64) []*readySet {
	if !w.b.db.IsCurrent(history) {
		return nil
	}
	return w.byQueue[queue]
}

// contextOf returns a context for background work with the row IDs of a set.
func (w *watch) contextOf(s *readySet, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(pg.InHistory(w.b.ctx, s.history), timeout)
}

// add is called with mu held.
func (w *watch) add(q *queue, name string, group pg.Group) *readySet {
	if old := w.named[namedSet{q.id, name}]; old != nil {
		w.remove(old, errGone) // the group was deleted and made anew
	}
	w.b.interested(q.queueKey)
	s := newReadySet(q, name, group)
	if pg.TracksMessages(group.ID) {
		s.messages = newMessageSet(Delivery(group.Settings.Delivery))
	}
	w.sets[s.key] = s
	w.byQueue[q.id] = append(w.byQueue[q.id], s)
	w.named[namedSet{q.id, name}] = s
	if ids := w.hintable.at(q.queueKey); !slices.Contains(ids, q.id) {
		w.hintable.set(q.queueKey, append(ids, q.id))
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
	key := s.queue.queueKey
	ids := slices.DeleteFunc(w.hintable.at(key), func(id int64) bool { return id == s.key.queue })
	if len(ids) > 0 {
		w.hintable.set(key, ids)
		return
	}
	w.hintable.remove(key)
}

// forget drops every set: they speak of rows of another history. Their calls begin anew.
func (w *watch) forget() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range slices.Collect(maps.Values(w.sets)) {
		w.remove(s, errGone)
	}
	w.newest = 0
}

// queueGone ends what waits on a deleted queue.
func (w *watch) queueGone(id int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range slices.Clone(w.byQueue[id]) {
		w.remove(s, errGone)
	}
}

// written notes an append of this broker. To the groups that have claimed it already, it adds those for which it
// reserves the partition.
func (w *watch) written(q *queue, p *partition, first, newest int64, claimed ...int64) []int64 {
	w.b.logs.Hint(&q.tenant, q.name, p.name)
	w.mu.Lock()
	var jobs []*claimJob
	for _, s := range w.setsOf(q.history, q.id) {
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
	if !w.missing.isEmpty() {
		w.appeared(q.queueKey)
	}
	if len(w.discoveries) > 0 && q.id > w.newest {
		w.newest = q.id
		w.lookSoon()
	}
	w.mu.Unlock()
	w.send(jobs)
	return claimed
}

// touched notes a hint: the partition may have something, for every group of its queue but the given ones.
func (w *watch) touched(p *partition, except ...int64) {
	w.mu.Lock()
	var jobs []*claimJob
	for _, s := range w.setsOf(p.history, p.queue) {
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
func (w *watch) released(q *queue, p *partition, group, generation, committed int64, signalled bool) (left bool) {
	w.mu.Lock()
	left = true
	var jobs []*claimJob
	if s := w.sets[setKey{q.id, group}]; s != nil && s.history == q.history {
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
func (w *watch) suspectOne(s *readySet, p *partition) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e := s.entry(p); !s.gone && (e.state == idle || e.state == leased) {
		e.become(suspect)
	}
}

// nearHead reports whether recent polls have shown that the partition ends at or shortly after the offset.
func (w *watch) nearHead(p *partition, head int64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	sets := w.setsOf(p.history, p.queue)
	if len(sets) == 0 || time.Since(w.looked) > catchUpAfter {
		return false
	}
	e := sets[0].entries[p.id]
	return e != nil && e.newest >= max(head-1, 0) && e.newest < head+fewMissed
}

// parkedCount is the number of calls that wait.
func (w *watch) parkedCount() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.waiting
}

func (w *watch) counts() (sets, entries, parked int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.sets {
		entries += len(s.entries)
	}
	return len(w.sets), entries, w.waiting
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
func (w *watch) full() bool { return w.answering >= int64(w.b.config.AnswerBytes) }

// hinted lists, with mu held, the queues of a hint that anything here waits on.
func (w *watch) hinted(tenant *uuid.UUID, name string) []*queue {
	var out []*queue
	for _, ids := range w.hintable.hinted(tenant, name) {
		for _, id := range ids {
			out = append(out, w.byQueue[id][0].queue)
		}
	}
	return out
}

// woken notes a wake, and returns the queues whose sets may have to hear of its partition.
func (w *watch) woken(tenant *uuid.UUID, queue, partition string) []*queue {
	w.mu.Lock()
	for key := range w.missing.hinted(tenant, queue) {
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
func (w *watch) expect(req *PopRequest, c *popCall, sets ...*readySet) {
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
func (w *watch) expectNoMore(req *PopRequest, answer *PopAnswer) {
	c := req.expecting
	if c == nil {
		return
	}
	forget := func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.expecting, c)
	}
	if req.Wait && answer.empty() {
		time.AfterFunc(w.nextPop, forget)
	} else {
		forget()
	}
}

// expected tells whether the queue was made while a pop of the group waited here that would take from it: from the
// partition, if one is named.
func (w *watch) expected(q *queue, group, partition string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for c := range w.expecting {
		if c.req.Group == group && c.req.covers(q) && q.id > c.lost && c.expects(q, partition) {
			return true
		}
	}
	for _, id := range w.hintable.at(q.queueKey) { // some may still wait at the queue whose place this one has taken
		if s := w.named[namedSet{id, group}]; s != nil && id < q.id {
			for c := range s.calls() {
				if c.expects(q, partition) {
					return true
				}
			}
		}
	}
	return false
}
