package dispatch

import (
	"context"
	"errors"
	"slices"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/process"
	"waggle/pg"
)

// ErrQueueAppeared restarts a pop because a queue that it could take from has been created.
var ErrQueueAppeared = errors.New("queue was created during the pop")

// newQueues has the pops that a new queue would concern. It is guarded by Dispatcher.mu.
type newQueues struct {
	// missing has the pinned pops whose queue does not exist.
	missing *catalog.Missing
	// discoveries are the calls in line that take from any queue of a namespace or task. newest is the highest ID of
	// a queue whose first append has requested a poll for them.
	discoveries map[*Call]struct{}
	newest      int64
	// expecting has the calls that Expect has recorded, whether or not they are in line.
	expecting map[*Call]struct{}
}

// callQueues is the part of a Call that newQueues uses.
type callQueues struct {
	// fingerprint is that of the queues which a discovery has found. isConfirmed says that a poll has found the same,
	// and that none has changed since.
	fingerprint int64
	isConfirmed bool
	leftOut     []leftOut
	// isDisplaced says that a set was dropped while the call waited at it. lostQueue is the highest ID of such a queue.
	isDisplaced bool
	lostQueue   int64
}

// leftOut is a queue that a discovery did not wait for, and how many registrations had ended there.
type leftOut struct {
	activity      *process.Activity
	registrations int64
}

func newNewQueues() newQueues {
	return newQueues{missing: catalog.NewMissing(), discoveries: map[*Call]struct{}{}, expecting: map[*Call]struct{}{}}
}

// displace keeps a call's claim to the messages of a queue that is created again before the pop has restarted. A
// discovery expects new queues from its start.
func (n *newQueues) displace(c *Call) {
	if !c.req.Discovery {
		c.newQueues.isDisplaced = true
		c.newQueues.lostQueue = max(c.newQueues.lostQueue, c.sets[0].key.queue)
		n.expecting[c] = struct{}{}
	}
}

// Discovered records the fingerprint of the queues that a pop by namespace or task has found. The call ends with
// ErrQueueAppeared when that changes. Call it before Serve.
func (c *Call) Discovered(fingerprint int64) { c.newQueues.fingerprint = fingerprint }

// LeaveOut records a discovered queue in which the group is still being registered. The call ends with ErrQueueAppeared
// once the queue has had more than that many registrations. Call it before Serve.
func (c *Call) LeaveOut(q *catalog.Queue, registrations int64) {
	c.newQueues.leftOut = append(c.newQueues.leftOut, leftOut{q.Activity, registrations})
}

// HasLeftOut reports whether LeaveOut has been called.
func (c *Call) HasLeftOut() bool { return len(c.newQueues.leftOut) > 0 }

// Displaced reports, after Serve, whether one of the call's ready sets was dropped while it waited.
func (c *Call) Displaced() bool { return c.newQueues.isDisplaced }

// AwaitQueue waits until the queue may exist. It reports false after the deadline, a cancellation or Drain.
func (d *Dispatcher) AwaitQueue(ctx context.Context, key catalog.QueueKey, deadline time.Time) bool {
	d.wakes.Interested(key)
	d.mu.Lock()
	appeared := d.newQueues.missing.Add(key)
	d.unlock()

	hasAppeared := d.waitOutsideSets(ctx, appeared, deadline)

	d.mu.Lock()
	defer d.unlock()
	d.newQueues.missing.Remove(key, appeared)
	return hasAppeared
}

// Expect records that the pop has looked for its queues. All messages of a queue that is created from now until
// EndExpecting are new to its group. lost are the sets that the pop has lost; their queues do not count as new.
func (d *Dispatcher) Expect(req *Request, c *Call, lost ...*ReadySet) {
	d.mu.Lock()
	defer d.unlock()
	if req.expecting == nil {
		req.expecting = c
		d.newQueues.expecting[c] = struct{}{}
	}
	if req.expecting != c {
		delete(d.newQueues.expecting, c) // the pop's first call stands for a later one that was displaced
	}

	first := &req.expecting.newQueues
	for _, s := range lost {
		first.lostQueue = max(first.lostQueue, s.key.queue)
	}
}

// EndExpecting undoes Expect. After an empty wait, it first gives the client Timing.NextPop to send another pop.
func (d *Dispatcher) EndExpecting(req *Request, isEmpty bool) {
	c := req.expecting
	if c == nil {
		return
	}
	if req.Wait && isEmpty {
		d.after(d.timing.NextPop, func() { delete(d.newQueues.expecting, c) })
		return
	}

	d.mu.Lock()
	defer d.unlock()
	delete(d.newQueues.expecting, c)
}

// Expected reports whether the queue was created while a pop of the group was waiting for it here. If partition is not
// empty, pops of other partitions do not count.
func (d *Dispatcher) Expected(q *catalog.Queue, group, partition string) bool {
	cameFirst := func(c *Call) bool {
		return q.CreatedAt.After(c.arrived.Add(-d.timing.LateQueue)) &&
			(partition == "" || !c.req.Pinned || c.req.Partition == partition)
	}

	d.mu.Lock()
	defer d.unlock()
	for c := range d.newQueues.expecting {
		if c.req.Group == group && c.req.covers(q) && q.ID > c.newQueues.lostQueue && cameFirst(c) {
			return true
		}
	}

	// Pops may still wait at a deleted queue of the same name.
	for _, id := range d.sets.queueIDs.Get(q.QueueKey) {
		s := d.sets.byName[setName{id, group}]
		if s != nil && id < q.ID && slices.ContainsFunc(slices.Collect(s.waiters.all()), cameFirst) {
			return true
		}
	}
	return false
}

// findMissingQueues ends the waits of pinned pops whose queue exists by now.
func (t pollTarget) findMissingQueues(ctx context.Context) error {
	d := t.d
	d.mu.Lock()
	names := d.newQueues.missing.Names()
	d.unlock()
	if len(names) == 0 {
		return nil
	}

	rows, err := d.db.FindQueues(ctx, names)
	if err != nil {
		return err
	}

	d.mu.Lock()
	defer d.unlock()
	for _, row := range rows {
		d.newQueues.missing.Appeared(catalog.QueueKey{Tenant: row.Tenant, Name: row.Name})
	}
	return nil
}

// repeatDiscoveries restarts the pops of a namespace or task whose queues have changed.
func (t pollTarget) repeatDiscoveries(ctx context.Context) error {
	d := t.d
	var searches []pg.Discovery
	searchOf := map[*Call]int{}
	indexes := map[discovery]int{}

	d.mu.Lock()
	for c := range d.newQueues.discoveries {
		if c.newQueues.isConfirmed {
			continue
		}
		key := c.req.discovery()
		if _, isKnown := indexes[key]; !isKnown {
			indexes[key] = len(searches)
			searches = append(searches, pg.Discovery{Tenant: key.tenant, Namespace: c.req.Namespace, Task: c.req.Task})
		}
		searchOf[c] = indexes[key]
	}
	d.unlock()
	if len(searches) == 0 {
		return nil
	}

	fingerprints, err := d.db.DiscoverFingerprints(ctx, searches)
	if err != nil {
		return err
	}

	d.mu.Lock()
	defer d.unlock()
	for c, index := range searchOf {
		c.rediscovered(fingerprints[index])
	}
	return nil
}

func (c *Call) rediscovered(fingerprint int64) {
	isSame := fingerprint == c.newQueues.fingerprint
	c.newQueues.isConfirmed = isSame && len(c.sets) > 0 && !c.HasLeftOut()

	isRegistered := func(l leftOut) bool { return l.activity.Registrations() > l.registrations }
	hasChanged := !isSame || slices.ContainsFunc(c.newQueues.leftOut, isRegistered)
	if hasChanged && !c.phase.hasClaim() {
		c.finish(Outcome{err: ErrQueueAppeared})
	}
}
