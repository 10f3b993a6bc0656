package dispatch

import (
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch/readyset"
	"waggle/pg"
)

// setKey has the row IDs of a queue and of one of its groups.
type setKey struct{ queue, group int64 }

type setName struct {
	queue int64
	group string
}

// setIndex finds the ready sets. It is guarded by Dispatcher.mu.
type setIndex struct {
	byKey   map[setKey]*ReadySet
	byName  map[setName]*ReadySet
	byQueue map[int64][]*ReadySet
	// queueIDs has the keys of byQueue. A name has several if its queue was deleted and created again.
	queueIDs catalog.NameIndex[[]int64]
}

func newSetIndex() setIndex {
	return setIndex{
		byKey: map[setKey]*ReadySet{}, byName: map[setName]*ReadySet{}, byQueue: map[int64][]*ReadySet{},
		queueIDs: catalog.NewNameIndex[[]int64](),
	}
}

func (x *setIndex) add(s *ReadySet) {
	id, name := s.key.queue, s.queue.QueueKey
	if len(x.byQueue[id]) == 0 {
		x.queueIDs.Set(name, append(x.queueIDs.Get(name), id))
	}
	x.byKey[s.key] = s
	x.byName[setName{id, s.name}] = s
	x.byQueue[id] = append(x.byQueue[id], s)
}

func (x *setIndex) remove(s *ReadySet) {
	id, name := s.key.queue, s.queue.QueueKey
	delete(x.byKey, s.key)
	delete(x.byName, setName{id, s.name})
	x.byQueue[id] = slices.DeleteFunc(x.byQueue[id], func(other *ReadySet) bool { return other == s })
	if len(x.byQueue[id]) > 0 {
		return
	}

	delete(x.byQueue, id)
	others := slices.DeleteFunc(x.queueIDs.Get(name), func(other int64) bool { return other == id })
	if len(others) > 0 {
		x.queueIDs.Set(name, others)
	} else {
		x.queueIDs.Delete(name)
	}
}

// queuesNamed returns the IDs of the queues with the name that have a set. A nil tenant matches all.
func (x *setIndex) queuesNamed(tenant *uuid.UUID, name string) (queues []int64) {
	for _, ids := range x.queueIDs.Matching(tenant, name) {
		queues = append(queues, ids...)
	}
	return queues
}

// setsOf returns the sets of a queue whose ID is from the given history.
func (d *Dispatcher) setsOf(history pg.History, queue int64) []*ReadySet {
	if !d.db.IsCurrent(history) {
		return nil
	}
	return d.sets.byQueue[queue]
}

// Find returns the group's ready set, or nil, and updates the set to this version of the queue.
func (d *Dispatcher) Find(q *catalog.Queue, group string) *ReadySet {
	return d.find(q, group, false)
}

// FindRegistered is Find for a registered group, whose set covers all partitions.
func (d *Dispatcher) FindRegistered(q *catalog.Queue, group string) *ReadySet {
	return d.find(q, group, true)
}

func (d *Dispatcher) find(q *catalog.Queue, group string, mustBeRegistered bool) *ReadySet {
	d.mu.Lock()
	defer d.unlock()
	s := d.sets.byName[setName{q.ID, group}]
	if s == nil || !q.SameRow(s.queue) || mustBeRegistered && !s.group.Registered {
		return nil
	}
	s.use(q)
	return s
}

// Open returns the group's ready set, and creates it if needed. That of a registered group loads in the background.
// Open returns ErrGone for a queue of a past history.
func (d *Dispatcher) Open(q *catalog.Queue, name string, group pg.Group) (*ReadySet, error) {
	d.mu.Lock()
	defer d.unlock()
	if !d.db.IsCurrent(q.History) {
		return nil, contract.ErrGone
	}

	s := d.sets.byKey[setKey{q.ID, group.ID}]
	isNew := !s.Serves(modeOf(group))
	if isNew {
		s = d.addSet(q, name, group)
	}
	s.use(q)

	// A set that pinned pops have created knows only their partitions.
	if group.Registered && (isNew || !s.group.Registered) {
		s.group = group
		s.createdAt = time.Now()
		s.startLoading()
		d.after(d.timing.FirstPageWait, s.dispatch)
	}
	d.poller.Reschedule()
	return s, nil
}

func (d *Dispatcher) addSet(q *catalog.Queue, name string, group pg.Group) *ReadySet {
	if old := d.sets.byName[setName{q.ID, name}]; old != nil {
		old.drop(contract.ErrGone) // the group was created again, or has another mode
	}
	d.wakes.Interested(q.QueueKey)

	s := newReadySet(d, q, name, group)
	d.sets.add(s)
	return s
}

// QueueDeleted drops the sets of the queue with the row ID. Their calls end with ErrGone.
func (d *Dispatcher) QueueDeleted(id int64) {
	d.mu.Lock()
	defer d.unlock()
	for _, s := range slices.Clone(d.sets.byQueue[id]) {
		s.drop(contract.ErrGone)
	}
}

// Released offers a partition to pops after its lease has ended with the offset committed. redelivers says that later
// messages must be delivered again. generation is the group's during the lease; after a seek, committed is ignored. The
// result says whether messages may be left that no local pop takes, in which case the caller wakes the peers.
func (d *Dispatcher) Released(
	q *catalog.Queue, p *catalog.Partition, group, generation, committed int64, redelivers bool,
) (left bool) {
	d.mu.Lock()
	defer d.unlock()
	s := d.sets.byKey[setKey{q.ID, group}]
	if s == nil || s.history != q.History {
		return true
	}

	e := s.partitions.Entry(p)
	if generation < s.group.Generation {
		e.Woken()
	} else {
		e.Released(committed, redelivers)
	}
	s.mode.notice(leasesChanged)
	s.dispatch()
	return e.State() == readyset.Ready
}

// AllConflate reports whether the groups of all the sets conflate.
func (d *Dispatcher) AllConflate(sets []*ReadySet) bool {
	d.mu.Lock()
	defer d.unlock()
	return !slices.ContainsFunc(sets, func(s *ReadySet) bool { return !s.group.Conflation })
}
