// Package delivery implements key and message delivery: leases that hold single messages instead of partitions.
//
// # State
//
// A group reads each partition in order. A message is open from when it is read until it is settled, and only open
// messages are recorded, so a stuck message costs one row however many later ones complete. Messages that are close
// together and in the same state share a row. Bodies stay in the log.
//
// # Rounds
//
// A round is one transaction that applies all pending acks, extensions and claims of one group on one broker:
//
//	lock the group's row -> read the changes since the cached version -> apply the rules -> write -> commit
//
// The row lock serializes the rounds of all brokers, which makes key order, maxInFlight and the rate limit exact. Each
// broker caches the group's open messages in a state. The cache is brought up to date under the lock before any
// decision, so it can be evicted at any time. A transaction that does not commit undoes its changes to the cache.
//
// A direct round sends conditional writes with the lock and the commit, and reads the changes afterwards. It serves
// claims of a few new messages, and acks that complete leased ones. An AttachedClaim is such a claim within the
// transaction of its append. The messages of other brokers are known from an Announcement, or from a look: a read
// without the lock.
//
// A push-and-ack transaction takes part through a Tx, which runs the same steps inside it.
//
// No transaction waits for the object store. A request that needs a tiered body which is not in memory starts its
// download, waits outside the rounds, and joins a later one; see package download.
//
// An ordinary round takes two round trips, and a direct round one. A few small segments come with the lock. Others
// that are not cached add up to three trips, for all partitions together.
//
// Job control adds no statement to a group that does not use it, except to record a dropped job. Its settings are
// cached with the group's generation, and the first cancellation raises that generation too. Statements then take their
// /*tracked*/ form, which has the extra columns. A status or a cancellation is a request in a round.
//
// # Routing
//
// The group of an app's queue is routed: a claim names its tasks, and a task can have a limit or a pause. Those rules
// are cached with the generation. A claim opens a job that it may not take, unless that is in a partition of a task
// that is held as a whole, which it does not read. Direct rounds lease only tasks without a limit. routing.go has
// the terms. The three groups of an app share its limits, as share.go explains.
//
// # Locking
//
// The group's row is locked after partitions, and before its app's row and cursors. Group.stateMu is taken after the
// group's row and held until the outcome of the commit is known. A direct round holds it only before and after its
// transaction. Group.mu and Feed.mu are never held across a call.
//
// # Files
//
//	message.go state.go heap.go   open messages and their indexes
//	ready.go parked.go            those that wait for a claim, by task and value
//	routing.go gates.go           the rules of tasks, and the room at their limits
//	task_rate.go overrides.go     the balances of rates; what has been set or held
//	lasting_rows.go               the deletion of balances that have been replaced
//	share.go waiters.go           the leases of other priorities; turns between tasks and priorities
//	rows.go                       conversion between a state and stored rows
//	rules.go                      the delivery rules, which do no I/O except through a messageLog:
//	  claim.go claim_unread.go    choosing messages
//	  claim_fill.go               reading ahead to fill a claim from one key, for SQS
//	  claim_fair.go limits.go     equal shares for partitions; limits on open and leased messages
//	  claim_tasks.go              turns at a task's limit, and of an argument's values
//	  claim_classify.go           reading messages to learn their task
//	  claim_woken.go              turns of woken jobs
//	  claim_tiered.go             partitions whose bodies must be downloaded
//	  ack.go reject.go            acks
//	  lease.go expire.go          extensions, progress and expiry
//	  cancel.go                   the state of one message, and its cancellation
//	  history.go                  attempts and results
//	  removed.go                  messages that retention or compaction has removed
//	  receipt.go                  deletes and deadlines of single deliveries, for SQS
//	replay.go                     replayed dead letters and woken jobs: open messages with their own body
//	suspend.go                    writes under a lease; suspended jobs, which are replays that are not due
//	undo.go undo_end.go           jobs that are undone before they end; undo_log.go reads and writes their rows
//	rate.go                       the rate limit
//	feed.go                       partitions that may have unread messages
//	log.go reader*.go             access to the log within a transaction
//	tx.go round.go engine.go      transactions, group commit and the cache of groups
//	expect.go                     what a round reads together with its lock
//	load.go                       filling that cache
//	request*.go                   what callers ask of a round
//	direct.go direct_plan.go      direct rounds
//	look.go announced.go          how they learn of other brokers' messages
//	attached_claim.go             claims within a push
//	shared_acks.go                acks of several groups in one commit
//	poll.go                       what other brokers have changed
//	settle_watch.go               requests that wait for one message to be settled
//	event.go                      what the broker learns from a transaction
//	store/                        SQL
//
// # Reading near maxOpen
//
// Below five sixths of maxOpen open messages, a group reads all its partitions further. From there to maxOpen, it reads
// those whose waiting messages are fewer than an eighth of the room that is left. Beyond that, it reads only those
// without an open message, one message at a time.
//
// Brokers keep open messages in a cache, and open no more for one group than fit in half of it: about 335,000 for each
// GiB of the memory limit, and at least the default.
//
// # Held jobs
//
// A job that may not be delivered is held. In a partition of its task, while the whole task is held, it is not read,
// and costs a claim one check for the partition. In any other partition, or over a limit by an argument, it is opened
// and kept in a lane of its task and value, and costs one check for the task. A value at its limit is set aside until a
// lease ends or its rate refills.
//
// So that the values of an argument take turns, claims open such a task's backlog ahead of its deliveries, up to half
// of maxOpen. At its limit, a task's open and unread jobs take turns. Once a group has maxOpen balances of rates, a
// limit with at least an equal share of them delivers to no further value until one has refilled. A partition
// that belongs to one value is not read while it has a ready job.
//
// A woken job is opened with its task. These messages are unclassified until a claim reads them:
//
//   - a replayed dead letter
//   - a woken job whose task is limited by an argument
//   - a message that was opened before the group was routed, or before its task's by changed
//
// A claim that reads one and may not take it classifies up to 1,000 more together. While an unclassified message is
// leased and cannot be read, no task that waits for leases is delivered.
//
// # Replays and woken jobs
//
// A replayed dead letter and a woken job are both replays: open messages whose body is in the table replay. A round
// opens up to 1,000, oldest first. They do not count towards maxOpen, so held ones cannot stop the reading of the log.
// They have a limit of their own:
//
//   - A group that is not routed opens up to 10,000.
//   - A routed group opens all its dead letters, of which it has at most 100,000.
//   - Woken jobs are opened as when reading near maxOpen, counting the group's replays alone. The limit is maxOpen, and
//     at least 12,000.
//
// A replayed dead letter goes before the unread messages of its partition, like a retry. A job can be woken any number
// of times, so woken jobs take turns:
//
//   - The woken jobs of a partition go in the order of their wakes. A round stores that in the stamp of an open message
//     without a due time, so all brokers agree.
//   - Woken jobs go before others. Once one has been leased, those of its task go last in that broker's next claim that
//     could take one. In a fair group, they go first in every other share of their partition.
//   - The jobs of one key go in the order of their offsets.
//
// # Undoing
//
// A job with a step to undo is not settled when it fails for good or is cancelled. The round stores a mark with that
// ending among the job's steps, and the job goes again like a woken one, with fresh counts of failures and expiries. It
// stays an open message, so it keeps its key. Each undo ends in one of two ways, and both reset the counts:
//
//   - Its worker stores it under the lease, which goes on.
//   - The round gives up on it, for any cause that would have ended a job. The job is delivered again for the others.
//
// After the last undo, the same commit settles the job as the mark says, or as a dead letter if an undo has failed.
//
// A job becomes a replay with its first step to undo, so that retention cannot remove it. A completion of an undoing
// replay counts as a failure. The job stays in the log if the group has reached its limit of replays, or if the round
// cannot read its body. A seek back, or a copy of its dead letter, returns it there until it next fails or stores such
// a step. It is undone all the same, but a completion then settles it, and so does retention.
//
// The first step with an undo sets a flag in the group's row. Only such a group reads undos: for negative acks,
// cancellations, suspensions, inspections, the delivery limit and completions of replays. The requests of a round
// share that query. If the round has queued a write for the same job, it sends that first.
//
// # Leasing and removal
//
// A job starts soonest when a worker is waiting on the broker that receives it: the push then leases it in the same
// commit. That needs a group with at most 256 open messages, and without a filter, a rate limit or a queue delay, and a
// task without a limit. Under the same conditions, a job from another broker is leased without holding the group's lock
// across the network. These are the round trips to PostgreSQL from a send to its worker, which make suite NAME=trips
// checks:
//
//   - 2 for a partition in use, or 3 if the worker is on another broker.
//   - 3 or 4 for a partition that is new to the sender's broker.
//   - 3 or 5 for a new partition.
//   - 4 for the first partition of a queue, with a key.
//
// Another broker needs one more for a push of several messages, for an app's job with a key, and without the mesh. So
// does a sender's broker that has yet to load the transaction IDs of a long log. A connection also takes one to
// prepare a statement that it has not run before, except for those of pushes and rounds.
//
// Retention, compaction and waggle queue purge also remove open messages, which frees their keys; a leased one can
// still be acknowledged. If the broker that removes a message dies before it has freed the key, that happens when the
// retry is due. A seek ends the leases in the partitions that it moves, and delivers everything from the new position,
// settled or not.
package delivery
