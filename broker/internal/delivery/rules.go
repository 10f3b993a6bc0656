package delivery

import (
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/internal/filter"
	"waggle/broker/internal/holdback"
	"waggle/pg"
)

// Policy is the queue options that the rules use.
type Policy struct {
	// LeaseTime applies to claims that name none.
	LeaseTime time.Duration
	// RetryLimit is how many failures of a message are retried.
	RetryLimit int
	// Backoff returns the delay after a message's nth failure.
	Backoff func(failures int) time.Duration
	// KeepsLetters says that a message without retries is dead-lettered instead of dropped.
	KeepsLetters bool
	// SealsLetters says that dead letters and history are encrypted.
	SealsLetters bool
	// LacksKey says that SealsLetters is set and this broker cannot encrypt.
	LacksKey bool
	// SealError returns the stored form of a consumer's error. It is nil unless SealsLetters is set.
	SealError func(text string) string
	// DeliveryLimit is the number of expiries after which a message is dead-lettered, or 0.
	DeliveryLimit int
	// Delay is the age from which a message is delivered.
	Delay time.Duration
	// Quiet is how long a partition must have had no append before it is read.
	Quiet time.Duration
	// Paused says that the whole queue is paused.
	Paused bool
	// SplitsKeys lets the first messages of a key be delivered again while an earlier lease still holds later ones. It
	// never changes for a group.
	SplitsKeys bool
	// Tiered says that the log may hold references to an object store.
	Tiered bool
}

// rules applies requests to a state at one moment.
type rules struct {
	*state
	log messageLog
	// undos is nil unless the group has JobSettings.Undoes, and the round is an ordinary one.
	undos *undoLog
	// isSharing says that the round holds the lock of its app, and knows all leases and balances of that.
	isSharing bool
	// claiming is the claim that is being served, or nil.
	claiming *claimer
	// appLog and tx are set only in an ordinary round.
	appLog appLog
	tx     *pg.BundleTx
	policy *Policy
	now    time.Time
	// holdback is used only where append times lie in the future.
	holdback *holdback.Notes

	paused      bool
	maxInFlight int
	rate        bucket
	// jobs has the MaxOpen that applies on this broker.
	jobs store.JobSettings
	// filter is nil for a group that receives everything.
	filter *filter.Filter

	// The rest accumulates the effects of the transaction.
	counts Counts
	// history is empty for a group without one.
	history history
	// dropped is recorded with or without a history.
	dropped []store.Dropped
	// awaitsCursors says that fair claims are put off until needCursors exist.
	awaitsCursors bool
	// freed says that a message may have become deliverable, now or after a retry delay.
	freed bool
	// hastened says that a lease ends sooner than the polls of other brokers would find out.
	hastened bool
	// scanned counts the partitions visited and the records read without being delivered.
	scanned int
	// skipped says that filtered or removed messages were passed.
	skipped bool
	// needCursors and postponed are partitions that left the feed and must be offered again.
	needCursors []int64
	postponed   map[int64]time.Duration
	// attempts is what has ended of the jobs of tasks.
	attempts []entry
	// spent and waitedBefore have the balances and the waiters of gates, as they were before they changed.
	spent        map[gate]store.Balance
	waitedBefore map[gate][]store.Waiter
	// served counts the deliveries through the gates of shared limits.
	served map[turn]int
	// overtaking is the task that has last passed over a waiter, until it is served.
	overtaking string
	// called has a partition for each other priority that should claim again.
	called map[uint8]int64
	// rateWait, if not 0, is the time until a job that a limit has held should be tried again.
	rateWait time.Duration
	// openedReplays says that replays have become open messages.
	openedReplays bool
	// wroteLeased says that a feature has queued statements.
	wroteLeased bool
	// suspended has the jobs that were suspended.
	suspended map[store.Place]bool
	// resumed says that a suspended job has become due, which only a later round opens.
	resumed bool
	// flowMarks are the jobs that the poller of flows must follow: cancelled suspended ones, and new replays.
	flowMarks []store.Place
}

// Counts are events for metrics.
type Counts struct {
	// Failed attempts were rejected by their consumer, or their lease expired.
	Failed int
	// DeadLetters includes Poisoned.
	DeadLetters int
	// Poisoned messages reached the delivery limit.
	Poisoned int
	// Isolated messages were leased alone after expiries.
	Isolated int
	// Delayed messages began a retry delay.
	Delayed int
	// Filtered messages were completed by the group's filter.
	Filtered int
	// Cancelled messages were settled by a cancellation.
	Cancelled int
	// Recorded attempts were added to the history.
	Recorded int
}

// Letter is a message to dead-letter.
type Letter struct {
	*Record
	// Cause is the error text.
	Cause string
	// Failures is the number of failures that were retried.
	Failures int
	// Sealed says that the dead letter must be encrypted.
	Sealed bool
}

// setDue makes a status end after the duration.
func (r *rules) setDue(s *status, after time.Duration) {
	s.due = r.now.Add(after).UnixMicro()
	s.stamp = r.now.UnixMicro()
}
