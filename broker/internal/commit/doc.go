// Package commit stores pushes, and runs the group commits that also carry claims and simple acks.
//
//	results := service.Push(ctx, tenant, "", items)
//
// # Lanes
//
// A push is split into one [Batch] for each partition, and each batch joins its partition's lane. A lane is a goroutine
// that sends all pending work as one transaction (a flush), responds, and repeats. It has no batching timer: an idle
// lane commits at once, and flushes grow with the load. A flush takes batches round-robin by tenant, up to 8 MiB,
// 32,768 records, 512 claims and 2,048 acks. In the code, a flight is one flush, and a part is its share for one
// partition.
//
// Claims have a lane of their own, whose commits need not be durable unless they carry an autoAck claim. The
// [Dispatcher] may also add a claim to the flush that appends or frees its messages. A [Tx] commits outside the lanes,
// but uses them to find duplicates.
//
// # Deduplication
//
// A lane caches each partition's recent transaction IDs in a window (package dedup). An append names the offset up to
// which it has checked them, and anything that other brokers have appended since is compared under the partition's
// lock. An append has one of these outcomes:
//
//	appended  cache the segments, notify the dispatcher and the peers, and respond
//	clash     another broker has stored one of the IDs: retry without the duplicates
//	stale     the queue's options have changed: reload them, and route again
//	gone      the queue or partition was deleted: create it again
//	skipped   the partition is locked: retry, and after three skips or Timing.MaxSkip wait in a flush of its own
//
// # Suspended partitions
//
// A lane never waits for a row lock or a lookup. It suspends the partition instead, and another goroutine takes over
// the partition's state: to load its window, confirm duplicates, reload its queue, or flush it alone. Later batches
// queue up behind it, which keeps their order. Every suspension must end with exactly one resume.
//
// With a distant database, a lone small push is suspended and flushed on a spare connection too, so that the next one
// need not wait for it.
//
// # Direct writes
//
// Large batches of a queue with storage=direct wait in package collect, and are uploaded before they join their lanes
// (direct.go). A lane then checks them like any others. It writes references if the upload holds exactly the records to
// append, and otherwise the bodies. Transactions never wait for an upload.
//
// # Failures
//
// The SQLSTATE class of a failed flush decides what follows:
//
//	21, 22, 23, 54  one item may be the cause, so each is sent alone
//	40, 55          the flush is retried, up to eight times
//	other           all its requests fail
//
// If the response to a commit is lost, package pg queries the outcome, so nothing is appended twice. Leases that may
// not have reached a pop are released. After a change of the database's history, queued batches look up their row IDs
// again.
//
// # Locks
//
// A lane's mutex guards its queues. It is never held during a statement or a call to the Dispatcher. Only Stop holds
// two locks: it waits for the overlapping flushes, and then takes the mutex.
package commit
