package dispatch

import (
	"container/list"
	"iter"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/claimsize"
	"waggle/broker/internal/contract"
	"waggle/internal/lib/chans"
	"waggle/pg"
)

// setKey names a ready set: the rows of a queue and of one of its groups.
type setKey struct{ queue, group int64 }

// ReadySet tracks, for one group of one queue, the partitions that may have messages and the pops that wait for them.
// Dispatcher.mu guards its mutable fields. Its exported methods need no lock.
type ReadySet struct {
	timing *Timing
	// history is that of the row IDs in the set. Like key, it never changes.
	history pg.History

	key   setKey
	queue *catalog.Queue
	name  string
	group pg.Group

	entries  map[int64]*readyEntry
	ready    *list.List // entries that surely or probably have something
	suspects *list.List // entries whose lease may have ended meanwhile
	leased   map[*readyEntry]struct{}
	claiming map[*readyEntry]struct{}
	blocked  map[*readyEntry]struct{}
	delayed  map[*readyEntry]struct{}

	parked *list.List            // pops that take any partition, oldest first
	pinned map[string]*list.List // pops of one partition, by its name
	// due are entries that pops may wait for by name and that were not offered to them. There can be thousands of such
	// pops, and as many entries that are ready for those of other brokers.
	due map[*readyEntry]struct{}

	// built is closed once the set holds everything that was there when it was made; outdated says that the cursors
	// were moved while it was being built.
	built      chan struct{}
	hurry      chan struct{} // closed once a call had to wait for built
	outdated   bool
	doubtful   bool // leases that are read while it is being built may have ended
	refreshing bool // the queue is being read again
	paged      bool // the first page of it has been read
	gone       bool
	made, used time.Time
	pruned     time.Time
	pace       claimsize.Pace
	// holders counts the claims of this broker that still hold leases, and held their entries.
	holders, held int
	distrust      int // so many claims recall nothing

	// polled is when the last successful poll began that read the set. resting says that later ones need not, unless
	// its queue changes or its group has open messages.
	polled  time.Time
	resting bool

	// messages is nil unless the group uses key or message delivery.
	messages *messageSet
	throttle throttle
	stride   claimsize.Stride
	filter   atomic.Pointer[groupFilter]
	replays  replayState

	stalls map[*readyEntry]*stall
	// storeIsFailing says that the last download failed or was slow. Pops then leave downloads to the background, or
	// each tiered partition in turn would delay the readable ones.
	storeIsFailing atomic.Bool
}

type entryState uint8

const (
	// idle has no known messages beyond next.
	idle entryState = iota
	// ready probably has messages, and is offered to pops in turn.
	ready
	// suspect was leased or delayed, which may have ended. It is tried when no entry is ready.
	suspect
	// claiming belongs to a claim in flight, and is offered to no other pop.
	claiming
	// leased is held by a consumer of any broker.
	leased
	// delayed has messages that are not visible yet. A timer makes it ready.
	delayed
	// blocked waits for a new cursor, for new options, or for a retry after a lock conflict or a failure.
	blocked
	// stalled waits for the object store.
	stalled
)

// readyEntry is one partition as one group sees it.
type readyEntry struct {
	set       *ReadySet
	partition *catalog.Partition
	element   *list.Element
	timer     *time.Timer
	// next is the offset after what the group was last known to have been given, -1 for not known.
	next int64
	// newest is the highest offset known to exist; dirty says that there may be more, that the cursor may have moved
	// back, or that a lease may have ended.
	newest int64
	asked  int64 // newest when the last claim was made
	unseen int64 // newest is known to be out of date while it is lower
	state  entryState
	dirty  bool
	locked int32 // how often in a row a neighbour held the cursor
	// cursor is the row id, 0 for not known.
	cursor int64
	holder *Claim // whose lease it is, if it was made here
	pinned bool   // the claim under way is for a pop of this partition alone
	until  time.Time
	tried  time.Time
	// unavailableAt is when the last claim was made that found the partition empty or leased.
	unavailableAt time.Time
}

func newReadySet(q *catalog.Queue, name string, group pg.Group, timing *Timing) *ReadySet {
	return &ReadySet{
		timing: timing,
		key:    setKey{q.ID, group.ID}, queue: q, name: name, group: group, entries: map[int64]*readyEntry{},
		ready: list.New(), suspects: list.New(), leased: map[*readyEntry]struct{}{}, history: q.History,
		claiming: map[*readyEntry]struct{}{}, blocked: map[*readyEntry]struct{}{},
		delayed: map[*readyEntry]struct{}{}, parked: list.New(), stalls: map[*readyEntry]*stall{},
		pinned: map[string]*list.List{}, due: map[*readyEntry]struct{}{}, built: make(chan struct{}),
		hurry: make(chan struct{}), made: time.Now(), used: time.Now(), pruned: time.Now(),
	}
}

// QueueID returns the row ID of the queue.
func (s *ReadySet) QueueID() int64 { return s.key.queue }

// GroupID returns the row ID of the consumer group.
func (s *ReadySet) GroupID() int64 { return s.key.group }

// Name returns the name of the consumer group.
func (s *ReadySet) Name() string { return s.name }

// Mode returns the group's delivery mode. It never changes: a group with a new mode gets a new set.
func (s *ReadySet) Mode() contract.Delivery {
	if s.messages == nil {
		return contract.PerPartition
	}
	return s.messages.mode
}

func (s *ReadySet) isBuilt() bool { return chans.IsClosed(s.built) }

// isFresh tells that pops would be given a part of what there is.
func (s *ReadySet) isFresh() bool { return !s.paged && time.Since(s.made) < s.timing.FirstPageWait }

func (s *ReadySet) closeBuilt() { closeOnce(s.built) }

// buildAnew lets calls wait again for what build is going to read.
func (s *ReadySet) buildAnew() {
	s.built, s.hurry = make(chan struct{}), make(chan struct{})
	s.resting = false
}

// awaitBuilt is closed once the set is built, which hurries from now on.
func (s *ReadySet) awaitBuilt() <-chan struct{} {
	if !s.isBuilt() {
		closeOnce(s.hurry)
	}
	return s.built
}

// closeOnce is called with mu held.
func closeOnce(c chan struct{}) {
	if !chans.IsClosed(c) {
		close(c)
	}
}

func (s *ReadySet) entry(p *catalog.Partition) *readyEntry {
	e := s.entries[p.ID]
	if e == nil {
		e = &readyEntry{set: s, partition: p, next: -1, newest: -1}
		s.entries[p.ID] = e
	}
	return e
}

// more tells that the entry may have something past what was given out.
func (e *readyEntry) more() bool { return e.dirty || e.newest >= 0 && e.newest >= e.next }

// become moves the entry between the set's lists.
func (e *readyEntry) become(state entryState) {
	if e.timer != nil {
		e.timer.Stop()
		e.timer = nil
	}
	if e.element != nil {
		if e.state == ready {
			e.set.ready.Remove(e.element)
		} else {
			e.set.suspects.Remove(e.element)
		}
		e.element = nil
	}
	if members := e.members(); members != nil {
		delete(members, e)
	}
	if e.state == stalled {
		delete(e.set.stalls, e)
	}
	e.letGo()
	e.state = state
	switch state {
	case ready:
		e.element = e.set.ready.PushBack(e)
	case suspect:
		e.element = e.set.suspects.PushBack(e)
	}
	if e.element != nil && len(e.set.pinned) > 0 && e.set.pinned[e.partition.Name] != nil {
		e.set.due[e] = struct{}{}
	}
	if members := e.members(); members != nil {
		members[e] = struct{}{}
	}
}

func (e *readyEntry) members() map[*readyEntry]struct{} {
	switch e.state {
	case leased:
		return e.set.leased
	case claiming:
		return e.set.claiming
	case blocked:
		return e.set.blocked
	case delayed:
		return e.set.delayed
	default:
		return nil
	}
}

// settle puts an entry that no flush works on where it belongs.
func (e *readyEntry) settle() {
	if e.more() {
		e.become(ready)
	} else {
		e.become(idle)
	}
}

// mark notes that newest exists. A mark of unknown height (newest < 0) may also mean that a lease was released; it is
// remembered while a flush decides, whose answer may be older.
func (e *readyEntry) mark(newest int64) {
	if newest >= 0 {
		if newest <= e.newest {
			return
		}
		e.newest = newest
	} else {
		e.dirty = true
	}
	switch {
	case e.state == idle && e.more():
		e.become(ready)
	case e.state == leased && e.dirty:
		e.become(suspect)
	}
}

// passed notes that the entry need not offer the messages up to newest.
func (e *readyEntry) passed(newest int64) {
	e.newest = max(e.newest, newest)
	e.next = max(e.next, newest+1)
	e.tried = time.Now()
}

// released notes that a lease has ended with everything up to committed done; signalled says that what comes after is
// to be given again.
func (e *readyEntry) released(committed int64, signalled bool) {
	e.next = committed + 1
	switch e.state {
	case claiming:
		e.dirty = true // the flush may have seen the lease
	case leased, idle, ready:
		e.dirty = e.dirty || signalled
		e.settle()
	default: // it will be tried in any case
		e.dirty = e.dirty || signalled
	}
}

// doubt voids what is known of the entry: cursors were moved.
func (e *readyEntry) doubt() {
	e.next, e.dirty = -1, true
	if e.state == idle || e.state == leased || e.state == delayed || e.state == stalled {
		e.become(ready)
	}
}

// reviveExpired lets entries whose lease is over take their turn among those that surely have something.
func (s *ReadySet) reviveExpired(now time.Time) {
	over := func(e *readyEntry) bool { return !e.until.IsZero() && now.After(e.until) }
	revive := func(e *readyEntry) {
		e.next = -1 // what it held is to be given again
		e.become(ready)
	}
	for e := range s.leased {
		if over(e) {
			revive(e)
		}
	}
	for el := s.suspects.Front(); el != nil; {
		e := el.Value.(*readyEntry)
		if el = el.Next(); over(e) {
			revive(e)
		}
	}
}

// reviveLeased lets leased entries be tried again that were not tried for a while: the lease may have been released
// without a hint.
func (s *ReadySet) reviveLeased(now time.Time) {
	for e := range s.leased {
		if now.Sub(e.tried) >= s.timing.LeaseRetry {
			e.become(suspect)
		}
	}
}

func (s *ReadySet) prune(now time.Time) {
	if now.Sub(s.pruned) < s.timing.PruneInterval {
		return
	}
	s.pruned = now
	for id, e := range s.entries {
		if e.state == idle && now.Sub(e.tried) > s.timing.PruneAge {
			delete(s.entries, id)
		}
	}
}

// calls yields the pops that wait at the set.
func (s *ReadySet) calls() iter.Seq[*Call] {
	return func(yield func(*Call) bool) {
		for _, l := range append(slices.Collect(maps.Values(s.pinned)), s.parked) {
			for el := l.Front(); el != nil; el = el.Next() {
				if !yield(el.Value.(*Call)) {
					return
				}
			}
		}
	}
}

// waiters is how many pops the set has.
func (s *ReadySet) waiters() int {
	n := s.parked.Len()
	for _, l := range s.pinned {
		n += l.Len()
	}
	return n
}

// fills tells whether the first partitions that are ready surely have enough, together with what is being added.
func (s *ReadySet) fills(enough, partitions int, added int64) bool {
	n := added
	if s.group.Conflation { // each gives one, however much it has
		return min(added, 1)+int64(min(s.ready.Len(), partitions)) >= int64(min(enough, partitions))
	}
	for el := s.ready.Front(); el != nil && n < int64(enough) && partitions > 0; el = el.Next() {
		e := el.Value.(*readyEntry)
		if e.next >= 0 && e.newest >= e.next {
			n += e.newest - e.next + 1
		} else {
			n++
		}
		partitions--
	}
	return n >= int64(enough)
}

// WaitingByQueue counts the waiting pops by queue ID.
func (d *Dispatcher) WaitingByQueue() map[int64]int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	parked := map[int64]int64{}
	for _, s := range d.sets {
		if n := s.waiters(); n > 0 {
			parked[s.key.queue] += int64(n)
		}
	}
	return parked
}

// AllConflate reports whether the groups of all the sets conflate.
func (d *Dispatcher) AllConflate(sets []*ReadySet) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !slices.ContainsFunc(sets, func(s *ReadySet) bool { return !s.group.Conflation })
}

// waitersOf counts the pops that wait at a set, if it exists.
func (d *Dispatcher) waitersOf(name namedSet) (waiters int, exists bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.named[name]
	if s == nil {
		return 0, false
	}
	return s.waiters(), true
}

// interests returns the queues that have a set, or that a pop waits to see created.
func (d *Dispatcher) interests() []catalog.QueueKey {
	d.mu.Lock()
	keys := make([]catalog.QueueKey, 0, len(d.byQueue))
	for _, sets := range d.byQueue {
		keys = append(keys, sets[0].queue.QueueKey)
	}
	for key := range d.missing.Keys() {
		keys = append(keys, key)
	}
	d.mu.Unlock()
	return keys
}
