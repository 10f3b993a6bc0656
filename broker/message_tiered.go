package broker

import (
	"context"
	"errors"
	"slices"
	"time"

	"waggle/broker/internal/download"
	"waggle/internal/storage/objectread"
)

// A pop that finds only unreadable tiered bodies in a group does not fail at once. Another of its queues may have
// messages, or the next poll may find some that another broker has appended.

// lateMargin ends a pop's wait for a download before the pop would report that the database is late.
const lateMargin = time.Second

// unreadableClaim is a pop's last claim in a group, which found only unreadable tiered bodies.
type unreadableClaim struct {
	seq uint64
	err error
}

// downloadDeadline returns when the call's claims stop waiting for the object store.
func (c *popCall) downloadDeadline() time.Time {
	if c.req.Wait {
		return c.arrived.Add(c.req.Timeout).Add(latePatience - lateMargin)
	}
	return c.arrived.Add(dbTimeout - lateMargin)
}

// deferUnreadable keeps a failure of the object store for the end of the call, and reports whether err is one. The call
// claims in that group again only after news. It is called with mu held.
func (w *watch) deferUnreadable(j *claimJob, err error) bool {
	c := j.call
	if _, isTiered := errors.AsType[*objectread.Error](err); !isTiered {
		delete(c.unreadableClaims, j.set.messages)
		return false
	}

	if c.unreadableClaims == nil {
		c.unreadableClaims = map[*messageSet]unreadableClaim{}
	}
	c.unreadableClaims[j.set.messages] = unreadableClaim{seq: j.messages.seq, err: w.b.unreadable(j.queue, err)}
	return true
}

// deferredError returns one of the failures that deferUnreadable has kept, or nil.
func (c *popCall) deferredError() error {
	for _, claim := range c.unreadableClaims {
		return claim.err
	}
	return nil
}

// failIfOnlyUnreadable ends a long poll that has nothing else to try, because no wake announces that the store is back.
// It is called with mu held.
func (w *watch) failIfOnlyUnreadable(c *popCall) {
	err := c.deferredError()
	if err == nil || !c.req.Wait {
		return
	}

	owesClaim := func(at parkedAt) bool { return at.set.messages != nil && at.set.messages.owes(c) }
	if !slices.ContainsFunc(c.places, owesClaim) {
		w.finish(c, popOutcome{err: err})
	}
}

// pendingBodies is the error for bodies that a bundle's acks with key or message delivery have asked for.
type pendingBodies struct {
	error
	wait *download.Wait
}

// Fetch waits until the bundle should run again.
func (p pendingBodies) Fetch(context.Context) error {
	if !p.wait.Await() {
		return p.error
	}
	return nil
}
