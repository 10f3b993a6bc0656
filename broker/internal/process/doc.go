// Package process has the resources that all components of one broker share: goroutines ([Tasks]), connections
// ([Slots]), the database's time ([Clock]), counters ([Activities], [Touched], [Metrics]) and tracing ([Spans]). It
// knows queues only by their IDs and names. All types are safe for concurrent use.
//
// # Shutdown
//
// [Tasks.Cancel] ends the background loops. Running tasks can still start others, for example to release a lease.
// [Tasks.Wait] returns when none is left, and only then does [Tasks.Go] refuse work.
//
// # Slots
//
// A statement that waits for a row lock holds a connection. Without a bound, one locked queue would take the whole
// pool. Work therefore acquires semaphore slots first, in this order:
//
//	registration: the queue's, the broker's, then as a statement
//	statement:    the queue's, the broker's
//	transaction:  blocking (if it may wait for locks), any
//
// Each method acquires its slots in that order, and returns the context's error if it ends first. Do not call one from
// the function that another runs.
//
// # Locks
//
// The mutexes in this package are leaves: no other mutex of the broker is acquired, and no statement is sent, while one
// is held.
package process
