// Package poller asks PostgreSQL what wakes may have missed: appends, moved cursors, new options and deletions.
//
//	watch := p.Watch(queue, group)
//	err := p.Begin(ctx)                       // before the group's first read
//	...
//	for done := p.Await(arrived, watch); done != nil; done = p.Await(arrived, watch) {
//		<-done                                // the Target has been told what the poll found
//	}
//
// One goroutine makes one poll at a time. A request is served by a poll that begins after it, so it covers every push
// that any broker had acknowledged by then.
//
// # Kinds of polls
//
// A partial poll reads only the groups that Await has named. A full poll covers all groups, but reads only those that
// the [Target] selects, given the queues that have changed. Full polls run periodically, and soon after a hint.
//
// # Safe point
//
// A poll scans the segments since the safe point (package safepoint), which only a full poll advances. There is none
// while nothing is watched. If an append may have landed behind it, the Target must reload its groups.
//
// # Failures
//
// A failed poll satisfies no request. The next one is delayed, and reads every group.
//
// # Locks
//
// Poller.mu is never held during a statement or a call to the Target, which may therefore call the poller under its
// own lock.
package poller
