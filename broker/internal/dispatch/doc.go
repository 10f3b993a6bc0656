// Package dispatch decides which waiting pop claims messages, and when.
//
//	set, err := dispatcher.Open(queue, name, group)
//	...
//	outcome, err := dispatcher.Serve(ctx, call, []*dispatch.ReadySet{set}, deadline)
//
// A [Call] is one attempt of a pop. It waits in the [ReadySet] of its group, and holds no connection. The set knows
// which partitions may have messages (package readyset). Whenever that changes, it makes a [Claim] for the oldest
// calls. The database decides each claim under a row lock, so everything here is an estimate and can be dropped.
//
// A set loads on first use, in pages, and is dropped when it is idle. It hears of messages from this broker's commits
// (flushes.go), from the peers ([Wakes]), and from polls (package poller), which cover the wakes that are lost.
//
// # Phases of a call
//
//	created -> waiting <-> claiming
//	              |           |            its time is over, or it does not wait
//	           overdue <-> overdueClaiming
//
// A claim with messages leads to finished, and so does a failure that the call cannot wait out. A pause or a drain ends
// the call too, but one with a claim in flight is first leaving, and ends with that claim. So is an autoAck call whose
// set is dropped or whose client has left. phase.go has the table.
//
// An overdue call ends empty only after a poll that began after it arrived, and after the claims that follow from that.
// It therefore sees every push that any broker had acknowledged by then. The exception is a call that has run out of
// time to skip filtered messages.
//
// # Modes
//
// The kinds of delivery differ in who chooses the messages. Each implements the interface in mode.go.
//
//	partition_*.go  The set chooses partitions for each call, and a flush leases them.
//	message_*.go    The set hands its partitions to the group's rounds (package delivery), which choose the messages.
//
// In both, a claim can share the transaction of the append that it takes. Pops that name tasks wait in a line for each
// set of tasks, because an empty claim says nothing of the others.
//
// # Failures
//
// A failed claim or poll fails only the calls that cannot wait any longer, or whose autoAck claim may have committed.
// When a set is dropped, its calls end with contract.ErrGone and start again. A lease whose call has finished is given
// back. An autoAck claim cannot be, so its call always waits for the result.
//
// # Locks
//
// Dispatcher.mu guards all sets and calls. Exported methods take it, and the others need it unless they say otherwise.
// The locks of the poller, the catalog, the segment cache, a delivery group and package process may be acquired under
// it. It is never held during a statement, or while a claim is submitted: claims collect in the dispatcher, and unlock
// submits them.
package dispatch
