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
// database call, and watch.mu is never acquired while a lane's mutex is held. Only the files listed below as its
// owners take watch.mu; the others call their methods.
//
// # Files
//
// Set-up and shared types:
//
//	doc.go broker.go crew.go                      this map; Config, start and stop; goroutines
//	request.go message.go                         requests and answers
//	errors.go cause.go outage.go                  errors, their classes, and retries in an outage
//	turns.go limits.go                            bounds on connections; tenant limits (internal/quota)
//	clock.go cool.go                              the database's time; eviction of idle cache entries
//
// Queues and groups:
//
//	catalog.go partitions.go                      the cache of queues and partitions
//	configure.go options.go compaction.go         queue options (internal/options)
//	audit.go                                      what the audit trail records of changes
//	size_limit.go                                 refusals of full queues
//	storage.go                                    the conditions of storage=tiered
//	declarations.go                               lists and previews for `waggle export` and `waggle apply`
//	groupadmin.go group_settings.go               seeks, deletion and settings of groups
//	purge.go deadletters.go open_messages.go      operator requests for messages
//	message_jobs.go                               status, cancellation and progress of single jobs
//	sealing.go keep_sealed.go                     encryption
//	connectors.go filter_compile.go               what destinations need
//
// Push:
//
//	push.go keys.go default_partition.go          requests, routed into one batch per partition
//	lane.go lane_overlap.go tenants.go            lanes, their spare connections, and turns between tenants
//	flight.go part.go                             one flush, and one partition's share of it
//	lookup.go check.go push_lookup.go             deduplication (internal/dedup)
//	append.go append_pinned.go                    messages that already have IDs: the spool and timers
//
// The owners of watch.mu:
//
//	watch.go ready.go build.go                    ready sets, their entries, and loading them
//	park.go recheck.go                            waiting pops, and the poll of the database
//	dispatch.go claims.go                         claims with partition delivery, and their results
//	message_dispatch.go                           the same with key and message delivery
//
// Pop:
//
//	pop.go discovery.go subscription.go           requests, pops by namespace or task, and start positions
//	answer.go leases.go                           responses (internal/tail), and the cache of leased messages
//	claimed_parts.go stall.go ack_tiered.go       reading claims, and tiered bodies (internal/download)
//	autopilot.go conflation.go skip.go            batch sizes, newest-only groups, and filters
//	group_limits.go poison.go                     pauses, rate limits and deliveryLimit
//	hints.go interest.go names.go                 wakes and invalidations, and the queues that need them
//	late_writers.go                               transactions that polls leave out
//
// Ack:
//
//	ack.go ackfast.go acktogether.go              single-cursor, in-flush and multi-cursor acks
//	resolve.go ack_decision.go                    IDs to offsets, and storing decisions (internal/ackrule)
//	ack_pop.go                                    acks that carry a pop
//	replay.go replay_group.go                     replays of dead letters, to a queue or to one group
//	replay_pop.go replay_ack.go                   delivery of a group's replays
//
// Key and message delivery (internal/delivery):
//
//	message_engine.go message_timers.go           set-up, and timers for leases and retries
//	message_answer.go message_acks.go             responses and acks
//	message_riders.go message_reserve.go          claims for this broker's own appends
//	message_bundle.go                             acks within transactions
//	message_tiered.go                             pops and transactions that wait for tiered bodies
//
// Transactions:
//
//	bundle.go bundle_acks.go rider.go             atomic pushes, acks and further writes
//	transaction.go stream.go                      transaction requests, and the cycles of stream queries
//
// Reads by offset (internal/logread):
//
//	fetch.go topic_fetch.go fetch_source.go       HTTP and Kafka answers, and the reader's view of the broker
//	changed.go topic_offsets.go                   recently written partitions, and the ends of logs
//
// Kafka and SQS:
//
//	produce.go produce_part.go produce_state.go   record batches and idempotent producers (internal/producer)
//	produce_encode.go   the same batches, for Kafka transactions to store
//	topic.go topic_list.go topic_admin.go         topics
//	topic_group.go topic_delete_records.go        Kafka groups' cursors, and DeleteRecords
//	sqs_queue.go sqs_admin.go sqs_counts.go       SQS queues
//	sqs_send.go sqs_send_unique.go                sends, and queue-wide deduplication
//	sqs_receive.go sqs_change.go sqs_move.go      receives, deletions and visibility, and redrives
//
// Monitoring:
//
//	metrics.go batching.go                        Prometheus metrics, and flush statistics
//	activity.go touched.go                        counts per queue, and partitions to recount
//	tally.go                                      jobs and workers per group
//	tracing.go trace.go                           OpenTelemetry spans, and message traces
package broker
