// Package migration names the schema migrations that code depends on, after their files in pg/schema/steps.
//
// A broker always has those up to schema.BuildNeeds. Only code that examines an older database or a restore names them.
package migration

const (
	// KVTimers creates the tables of keys, timers and schedules.
	KVTimers = 13
	// OpenMessages adds group settings, open messages and replays.
	OpenMessages = 16
	// Compaction adds the key index of compacted queues.
	Compaction = 17
	// Kafka adds what the Kafka listener and its groups need.
	Kafka = 18
	// SQS adds what the SQS listener needs.
	SQS = 19
	// Archive creates waggle.archive.
	Archive = 20
	// KafkaEpoch creates waggle.kafka_epoch.
	KafkaEpoch = 21
	// Stamps adds the stamp columns of deadlines.
	Stamps = 22
	// JobControl adds the limits, cancellations and history of jobs.
	JobControl = 23
	// KafkaTransactions adds the tables of Kafka transactions, and segment.max_timestamp.
	KafkaTransactions = 24
	// Teams adds API keys, the audit trail, size limits and the activity of groups.
	Teams = 25
	// Objects adds the tables and columns of tiered storage.
	Objects = 26
	// JobEndings records what became of delayed, spooled and dropped jobs. It also adds unique jobs and flows.
	JobEndings = 27
	// Ticks adds what a schedule remembers of the ticks that it has fired.
	Ticks = 28
	// TaskRouting adds routing, limits and pauses by task.
	TaskRouting = 29
	// TaskActivity adds the workers and figures of tasks.
	TaskActivity = 30
	// ReplayedJobs records where the copies of replayed jobs are.
	ReplayedJobs = 31
	// Steps adds the steps, waits and signals of jobs.
	Steps = 32
	// DeclaredSchedules records which schedules the workers of an app declare, and the ticks that they put off. It also
	// adds the size of suspended jobs.
	DeclaredSchedules = 33
	// ChildCancellations creates waggle.child_cancellation.
	ChildCancellations = 34
	// Workflows adds the messages to jobs, the undoing of steps, overlapping waits and large values.
	Workflows = 35
	// SharedLimits makes limits span priorities and tasks, and adds their overrides and holds.
	SharedLimits = 36
)
