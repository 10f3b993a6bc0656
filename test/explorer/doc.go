// Package explorer searches for faults where two features meet. It plays seeded sequences of work, administration and
// faults against real brokers, and judges what the clients saw by seven properties. `make explore` runs it, and
// docs/internals/explorer.md says how to read a failure.
//
// # Terms
//
// A row is one thing that can happen. The tables are in work.go, consumers.go, admin.go and faults.go.
//
// A plan comes from a seed (generate.go) or from text (plan.go). It has a cluster, a few faults, and many scripts. A
// round plays one plan on a new cluster (round.go, site.go). Each script becomes a sequence with its own queue and
// consumer (sequence.go), so that one fault meets all of them in different states.
//
// A sequence keeps a history of its jobs and their deliveries (history.go). There is no model of the broker. Instead a
// step leaves permits (permit.go): a purge permits the loss of the jobs that were sent before it ended, and nothing
// else. A step whose outcome is unknown keeps its permits for good, because a broker may still carry it out.
//
// # The end of a round
//
// The faults are undone, pauses and limits are lifted, and the consumers drain their queues (drain.go). The explorer
// then reads the dead letters, statuses and flows (observe.go), and checks the properties: those of a sequence in
// the files judge*.go, and those of the cluster in health.go, secrets.go and leaks.go. A failure is reduced in further
// rounds (reduce.go).
//
// # Time
//
// No property compares a duration with a limit, except that a healthy cluster must make some progress within
// stallTimeout. Order is taken only from the explorer's own clock: one request has ended before another was sent.
// A sleep or a timeout must not be too short, which a busy machine cannot cause.
//
// # Properties
//
// The properties are checked after the faults have ended and the queues have drained. Each has several rules in
// judge.go.
//
//  1. Everything acknowledged is accounted for. A handler completed it, it is a dead letter, or a step permits its loss
//     and its status gives that reason. A suspended job outlasts its message, and a purge or a seek past it makes it a
//     dead letter. No wait misses a signal or message that was acknowledged in time. A job that fails or is cancelled
//     has its steps undone.
//  2. What waggle reports is what happened. A job is completed only if a handler completed it. A flow's state follows
//     from its jobs. A refused send is never delivered. A list finds a job by its tag, and a replay keeps its
//     idempotency key and its handle. waggle task unlimit names the limit that it removes, and leaves none. A task's
//     activity has no more completions than its handlers had successes. It has at least the jobs whose status says that
//     they completed after the last outage. Every run of a job gets the same value or caught error from a step, until a
//     restart, a restore or a deletion forgets it. No wait ends before its deadline without a signal.
//  3. Nothing happens twice or out of order that is promised not to: a key's order, a deduplicated push, a unique
//     value, a stage, a tick, a stored step, the outcome of a wait, a child, a message, the order of undos.
//     The leases of jobs exceed no shared limit, and none begins during a hold (shared_limits.go).
//     A completed job is not delivered again, which is not checked for standard SQS queues and task workers: their
//     handlers cannot tell whether an ack was applied.
//  4. Nothing stays stuck. Every job and flow ends, schedules go on, waggle why names a pause, and each warning of
//     waggle doctor has a cause in the round. The last signals are sent only when all other jobs have ended, so a
//     suspended job must hold no key and no limit.
//  5. Nothing crosses. No job reaches another queue or tenant. No payload, result, error, step or signal of an
//     encrypted queue is readable in a dump, the store, a spool or a log.
//  6. No response is a 500, no broker exits and no statement deadlocks, unless a fault explains it. A response that
//     took over a second may also name a timeout or contention.
//  7. Nothing leaks. After the queues are deleted and the leader's jobs have run, no object is in use, and only rows
//     that expire name them. This is not checked while a step of the clock holds those jobs.
//
// # Adding a feature
//
// test/explorer.TestEveryChangeHasARowOrAReason fails for a changing route, a queue option or a group setting that no
// row covers and that has no stated reason in left_out.go. A row says what it needs of the consumer, what it does, and
// what it permits:
//
//	{
//		name: "purge", covers: list(post("/purge")),
//		permits: []permit{{effects: loses, reason: "purged"}},
//		do: func(t *turn) error { ... },
//	},
//
// A permit applies to the jobs that can have been stored before its step ended. Give a row only the permits that the
// manual states. Name as companions the rows without which it seldom has an effect. Then try it with make explore
// ONLY=NAME.
package explorer
