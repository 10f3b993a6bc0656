// Package broker is the data plane: push, pop, ack and queue configuration on one PostgreSQL database.
//
// # Design
//
// A partition is an append-only log of segments, and consuming it advances a cursor. Concurrent requests share a flush
// (group commit). Each lane (group-commit worker) sends its pending work as one transaction, responds and repeats, without
// a batching timer. A bundle (atomic push-and-ack transaction) commits separately. Caches of queues, partitions,
// transaction IDs, segments, leases and ready sets (partitions that may have messages for a group) only reduce queries:
// the database makes every decision under a row lock.
//
//	push -> group by partition -> partition's lane -> flush: lock, deduplicate, insert -> ready sets, notifications
//	pop  -> ready set of (queue, group) -> lane -> flush: claim -> segments from cache or database -> response
//	ack  -> offsets from lease cache or log -> lane -> flush: advance cursor   (completed, under a live lease)
//	     -> offsets from log -> lock cursors -> apply ack rules -> write       (all other acks)
//
// # Guarantees
//
// An acknowledged push is durable and will be delivered. Offset, commit and timestamp order agree within a partition.
// A pop sees every push acknowledged on any broker before the pop was sent, even without peer notifications: an empty
// response requires a database read that started after the pop arrived. If a commit's response is lost, the broker
// queries its outcome instead of repeating it, and releases any leases that did not reach a client.
//
// # Locking
//
// Rows are locked in this order: queue, partition (by ID), group (by ID), cursor (by partition and group), dependent
// rows. Shared flushes never wait for a row lock. A partition that a peer keeps locked gets a separate flush, and only
// a few of those may wait at once. Acks that cannot use a flush resolve their offsets first and take no second
// connection while they hold locks.
// Those within live leases lock up to 64 cursors per transaction; the rest lock one cursor at a time.
//
// A lane's mutex guards its pending work, and watch.mu guards ready sets and waiting long polls. Neither is held across a
// database call, and watch.mu is never acquired while a lane's mutex is held.
//
// # Files
//
//	push.go lane.go flight.go part.go   push batching, flushes and their results
//	lane_overlap.go                     lone pushes on spare connections
//	lookup.go internal/dedup            deduplication queries and cache
//	internal/tail                       segment cache
//	catalog.go partitions.go            queue and partition cache
//	bundle.go transaction.go stream.go  atomic pushes and acks
//	watch.go ready.go dispatch.go       ready sets and assignment of partitions to pops
//	claims.go park.go                   claim results and long polling
//	recheck.go build.go hints.go        database polling, ready set loading, peer notifications
//	interest.go                         notification filtering
//	pop.go answer.go subscription.go    pop requests, responses and start positions
//	discovery.go                        pops by namespace or task
//	ack.go ackfast.go acktogether.go    single-cursor, in-flush and multi-cursor acks
//	ack_pop.go                          acks that carry a pop
//	resolve.go ackrules.go              offset resolution and ack rules
//	message_*.go internal/delivery      key and message delivery
//	group_settings.go group_limits.go   group settings, and the limits of partition delivery
//	tracing.go                          trace spans
package broker
