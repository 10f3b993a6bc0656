package dispatch

import (
	"container/list"
	"errors"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch/readyset"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/lib/chans"
	"waggle/pg"
)

// Call is one attempt of a pop. It waits in ready sets until a claim succeeds, its time is over or its client leaves.
// From Serve on, Dispatcher.mu guards its mutable fields.
type Call struct {
	req     Request
	arrived time.Time
	// span is nil unless the request is traced.
	span trace.Span
	// unpinnedLine names the call's line unless it is pinned.
	unpinnedLine string

	// Serve sets these. places has the call's place in each of the sets, for as long as it is in line.
	dispatcher *Dispatcher
	sets       []*ReadySet
	places     []*list.Element
	sequence   uint64

	phase phase
	// reason is the outcome with which the call is going to finish, and done delivers it.
	reason Outcome
	done   chan Outcome
	// claimEnds receives a value when a claim has ended.
	claimEnds chan struct{}
	// withdrawn cancels a claim that has not been sent yet. It can be read without the lock.
	withdrawn atomic.Bool

	// overdueSince is when the call's time ran out, and pendingChecks counts how often it has waited since then.
	overdueSince  time.Time
	pendingChecks int

	newQueues callQueues
	partition partitionCall
	message   messageCall
}

// NewCall copies the request for one attempt. arrived is when the pop's first attempt began, and span may be nil.
func NewCall(req Request, arrived time.Time, span trace.Span) *Call {
	if req.Pinned || req.Mode() == contract.PerPartition {
		req.Tasks = ""
	}
	return &Call{
		req: req, arrived: arrived, span: span, done: make(chan Outcome, 1), claimEnds: make(chan struct{}, 1),
		unpinnedLine: anyPartition + req.Tasks,
	}
}

// Request returns the call's copy of its request. It must not change once the call has been passed to the dispatcher.
func (c *Call) Request() *Request { return &c.req }

// Arrived returns when the pop's first attempt began.
func (c *Call) Arrived() time.Time { return c.arrived }

// StartAt sets where the group of a pinned pop starts if it has no cursor. Call it before Serve.
func (c *Call) StartAt(start pg.Start) { c.partition.start = start }

// apply makes every change of phase.
func (c *Call) apply(e event) {
	from := c.phase
	c.phase = from.after(e)

	if !from.isWaiting() && c.phase.isWaiting() {
		c.dispatcher.waiting++
	}
	if from.isWaiting() && !c.phase.isWaiting() {
		c.dispatcher.waiting--
	}
	if !from.isInLine() && c.phase.isInLine() {
		c.enterLines()
	}
	if from.isInLine() && !c.phase.isInLine() {
		c.leaveLines()
	}
	if from != finished && c.phase == finished {
		c.deliverOutcome()
	}
	if e == claimEnded {
		chans.Signal(c.claimEnds)
	}
}

// finish ends the call at once, unless it has ended.
func (c *Call) finish(outcome Outcome) {
	if c.phase != finished {
		c.reason = outcome
		c.apply(decided)
	}
}

// dismiss ends the call with the error, which may be nil, unless a claim in flight brings messages.
func (c *Call) dismiss(err error) {
	if c.phase.isInLine() {
		if err != nil {
			c.reason = Outcome{err: err}
		}
		c.apply(dismissed)
	}
}

// interrupt ends the call with the error. Only an autoAck call waits for its claim, which cannot be given back.
func (c *Call) interrupt(err error) {
	if errors.Is(err, contract.ErrGone) {
		c.dispatcher.newQueues.displace(c)
	}

	if c.req.AutoAck {
		c.dismiss(err)
	} else {
		c.finish(Outcome{err: err})
	}
}

func (c *Call) enterLines() {
	d := c.dispatcher
	if c.req.Discovery {
		d.newQueues.discoveries[c] = struct{}{}
	}

	c.places = make([]*list.Element, len(c.sets))
	for i, s := range c.sets {
		c.places[i] = s.waiters.add(c)
		s.mode.consider(c)
		if !c.req.Pinned {
			continue
		}

		var id int64
		if p := s.cachedPartition(c.req.Partition); p != nil {
			id = p.ID
		}
		s.partitions.Watch(c.req.Partition, id)
	}
}

func (c *Call) leaveLines() {
	d := c.dispatcher
	delete(d.newQueues.discoveries, c)

	for i, s := range c.sets {
		s.waiters.remove(c, c.places[i])
		if c.req.Pinned && s.waiters.line(c.req.Partition) == nil {
			s.partitions.Unwatch(c.req.Partition)
		}
	}
	c.places = nil
}

func (c *Call) deliverOutcome() {
	outcome := c.reason
	c.reason = Outcome{} // the call may be remembered for longer than its messages should be
	if c.req.Wait && errors.Is(outcome.err, contract.ErrClosed) {
		outcome.err = nil // its client asks again, elsewhere
	}

	c.withdrawn.Store(true)
	c.done <- outcome
}

// canWaitOutFailure reports whether the call has time for another claim after one has failed.
func (c *Call) canWaitOutFailure() bool { return c.req.Wait && c.overdueSince.IsZero() }

func (c *Call) accepts(e *readyset.Entry) bool {
	return !c.req.Pinned || c.req.Partition == e.Partition().Name
}

func (c *Call) lineName() string {
	if c.req.Pinned {
		return c.req.Partition
	}
	return c.unpinnedLine
}

// knows reports whether the call takes jobs of the task, which is empty if it may be any.
func (c *Call) knows(task string) bool { return knowsTask(c.req.Tasks, task) }

func knowsTask(tasks, task string) bool {
	return task == "" || tasks == "" || taskinfo.Set(tasks).Has(taskinfo.Digest(task))
}
