package dispatch

import (
	"errors"
	"slices"
	"time"

	"waggle/internal/storage/objectread"
)

// A pop that finds only unreadable tiered bodies in a group does not fail at once. Another of its queues may have
// messages, or the next poll may find some that another broker has appended.

// unreadableClaim is a pop's last claim in a group, which found only unreadable tiered bodies.
type unreadableClaim struct {
	seq uint64
	err error
}

// downloadDeadline returns when the call's claims stop waiting for the object store.
func (c *Call) downloadDeadline(timing *Timing) time.Time {
	if c.req.Wait {
		return c.arrived.Add(c.req.Timeout).Add(timing.Grace - timing.DownloadMargin)
	}
	return c.arrived.Add(timing.Database - timing.DownloadMargin)
}

// deferUnreadable keeps a failure of the object store for the end of the call, and reports whether err is one. The call
// claims in that group again only after news. It is called with mu held.
func (d *Dispatcher) deferUnreadable(j *Claim, err error) bool {
	c := j.Call
	if _, isTiered := errors.AsType[*objectread.Error](err); !isTiered {
		delete(c.unreadableClaims, j.Set.messages)
		return false
	}

	if c.unreadableClaims == nil {
		c.unreadableClaims = map[*messageSet]unreadableClaim{}
	}
	c.unreadableClaims[j.Set.messages] = unreadableClaim{seq: j.messages.seq, err: d.codec.Report(j.Queue, err)}
	return true
}

// deferredError returns one of the failures that deferUnreadable has kept, or nil.
func (c *Call) deferredError() error {
	for _, claim := range c.unreadableClaims {
		return claim.err
	}
	return nil
}

// failIfOnlyUnreadable ends a long poll that has nothing else to try, because no wake announces that the store is back.
// It is called with mu held.
func (d *Dispatcher) failIfOnlyUnreadable(c *Call) {
	err := c.deferredError()
	if err == nil || !c.req.Wait {
		return
	}

	if !c.isOwedClaim() {
		d.finish(c, Outcome{err: err})
	}
}

// isOwedClaim reports whether a group with key or message delivery owes the call a claim. It is called with mu held.
func (c *Call) isOwedClaim() bool {
	owes := func(at parkedAt) bool { return at.set.messages != nil && at.set.messages.owes(c) }
	return slices.ContainsFunc(c.places, owes)
}
