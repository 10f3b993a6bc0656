package dispatch

import "container/list"

// With partition delivery, wakes can arrive faster than claims return, while other brokers take the messages. A call
// whose time is over must end anyway. Once it has lost a few claims, it tries only the partitions that no claim has
// found unavailable since it began to end. Key and message delivery use setCutoff instead.

// maxLostClaims is how many claims an ending call loses before that.
const maxLostClaims = 2

// isDoneWith reports whether the call ignores further news of the entry.
func (c *Call) isDoneWith(e *readyEntry) bool {
	return c.lostClaims >= maxLostClaims && e.unavailableAt.After(c.concludingSince)
}

// isDoneWithAll is isDoneWith for a list of entries. It is true for an empty one.
func (c *Call) isDoneWithAll(entries *list.List) bool {
	for at := entries.Front(); at != nil; at = at.Next() {
		if !c.isDoneWith(at.Value.(*readyEntry)) {
			return false
		}
	}
	return true
}
