// Package step lets the job of a task continue where it stopped. It stores the job's steps, suspends it while it
// waits, and wakes it for a deadline, a signal, a message or the end of a flow.
// It also serves the workers that undo steps.
//
// # State
//
// Steps and waits are rows, by queue, idempotency key and name. A wait is waiting until it gets its one outcome. A
// suspended job is a replay that is not due, so whatever keeps, finds or removes a pending replay does that for it too.
// Waking makes it due. A needless wake is harmless: the handler finds its wait unfinished, and suspends again.
//
// # Order
//
// A read lists the outcomes in the order in which the handler has got them. A step's place is fixed when it is stored.
// A wait takes its place when it ends, which a running handler learns only later. So each request names the waits that
// are still pending for its handler, and those that have ended move behind its outcome.
//
// # Messages
//
// A send stores the message, marks the job's waits for its topic, and wakes the job (message.go). A marked wait does
// not let its job be suspended. Only a worker's request for the wait takes the message, because only the worker knows
// whether the handler has abandoned that wait. A running job watches its waits without changing them (watch.go).
//
// # Undo
//
// A step with an undo gets a second row, in the same commit. When its job would end without completing, the group's
// round gives it a mark instead, and delivers it again; package leasework describes those rows, and package delivery
// the rules. Handlers see neither: a job with the mark refuses reads, steps and messages, so that its worker asks for
// the undos (undo.go). The mark belongs to the idempotency key, so it outlasts a seek or a replay, but not a restart.
//
// At the end the undone steps are deleted. Their undos stay for the status, until the step is stored again or the job
// is undone once more.
//
// # Locking
//
// Everything changes under the lock of the job's group. A worker's requests run in the group's rounds, which check
// its lease (steps.go). Waking is a transaction of its own, which locks the groups of one app by ID (wake.go).
//
// That lock is also why no signal is missed. A signal is committed first, without it, and marked as pending. A wait
// that begins later finds the signal. One that has begun earlier is found by the transaction that then takes the lock
// and clears the mark (signal.go). A job is suspended only if its waits are still waiting under the lock.
//
// A job that runs a flow begins its wait first, which names the flow, and submits the flow afterwards. The flow's row
// stays marked until its outcome has been copied to the wait (run.go).
//
// # Failures
//
// The broker that stores a signal or ends a flow handles it at once. That is only a hint. The leader polls for marks
// and for deadlines (poll.go), and needs no fence. A timeout is stored when the woken job asks for its wait again.
package step
