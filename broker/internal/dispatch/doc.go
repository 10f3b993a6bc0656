// Package dispatch decides which waiting pop claims which partitions, and when.
//
//	set, err := dispatcher.Open(queue, name, group)
//	...
//	outcome, err := dispatcher.Serve(ctx, call, []*dispatch.ReadySet{set}, deadline)
//
// A [ReadySet] loads on first use, in pages, and is dropped when it is idle. It is only an estimate: the database
// decides each [Claim] under a row lock. A waiting [Call] holds no connection. Concurrent calls get disjoint
// partitions, because they may share a transaction, and SKIP LOCKED does not skip a transaction's own locks.
//
// # States of a partition
//
//	idle      -> ready     an append, a wake or a poll has found messages
//	ready     -> claiming  a call takes it; suspect ones are taken if none is ready
//	claiming  -> idle      it was empty, or autoAck has consumed it
//	          -> leased    this claim or another consumer holds it
//	          -> delayed   its messages are not visible yet
//	          -> blocked   it was locked, lacks a cursor, or the claim failed or had outdated options
//	leased    -> ready     the lease has ended here with messages left, or has expired
//	          -> suspect   it may have ended on another broker
//	          -> stalled   the pop could not download its next body
//
// Timers and background reads make delayed, blocked and stalled partitions ready. News that arrives during a claim is
// kept, because the claim's result may be older. With key or message delivery, the set passes ready partitions to the
// group's feed, and calls to its rounds (package delivery).
//
// If this broker's own cached appends fill a batch, the claim only verifies the cursor. After a mismatch, the set's
// next 64 claims read the log.
//
// # Polls
//
// Wakes may be lost, so one goroutine polls: for appends since the safe point, moved cursors, new options and open
// messages. Private names call a poll a look. Unless it is paused, drained or out of scan time, a call ends empty only
// after a poll that began after it arrived, so it sees every push that any broker had acknowledged by then. A poll for
// such calls reads only their sets. A periodic one covers all sets, but reads only those that are new, that may have
// open messages, or whose queues package pollscope selects. [Timing] has the intervals.
//
// # Failures
//
// A failed claim or poll fails only the calls that cannot wait any longer, or whose autoAck claim may have committed.
// When a set is dropped, its calls end with contract.ErrGone and start again. A lease whose call has left is given
// back. An autoAck claim cannot be, so its call always waits for the result.
//
// # Locks
//
// Dispatcher.mu guards all sets and calls. The locks of the catalog, the segment cache and a delivery group may be
// acquired under it. It is never held during a statement, or while a claim is submitted: methods collect claims under
// the mutex, and send them after unlocking.
package dispatch
