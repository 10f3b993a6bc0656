package process

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"waggle/pg/metricrows"
)

// Activity counts the work for one queue, and has its share of the connection slots. It outlives the cached versions of
// the queue.
type Activity struct {
	pushRequests, pushMessages           atomic.Int64
	popRequests, popMessages, popEmpty   atomic.Int64
	ackRequests, ackSuccess, ackFailed   atomic.Int64
	transactions, partitions, letters    atomic.Int64
	expired, completed, evicted, steps   atomic.Int64
	lagCount, lagSumMillis, lagMaxMillis atomic.Int64
	conflated                            atomic.Int64
	all                                  *totals

	// locking bounds the calls that may wait for locks of the queue, enrolling those among them that register a group,
	// which takes long.
	locking, enrolling chan struct{}
	// alone replaces locking in a broker with few connections.
	alone chan struct{}
	// lockedUntil is until when transactions expect locks of the queue to be held, in Unix nanoseconds.
	lockedUntil atomic.Int64
	// registrations counts those of groups that have ended here.
	registrations atomic.Int64
}

// totals count what this process has done since its start.
type totals struct {
	pushRequests, pushMessages atomic.Int64
	popRequests, popMessages   atomic.Int64
	ackRequests, ackMessages   atomic.Int64
}

// Activities has the Activity of each queue. Beyond 50,000 queues, further ones use Shared, which bounds the memory.
type Activities struct {
	mu      sync.Mutex // guards byQueue
	byQueue map[int64]*Activity
	rest    Activity
	all     totals
	// locking is how many calls may wait for locks of one queue.
	locking int
	// failures counts failed flushes and bundled committed transactions, since the last TakeCounts.
	failures, bundled atomic.Int64
}

const maxActivities = 50_000

// NewActivities returns empty counts. locking is how many statements may wait for the locks of one queue.
func NewActivities(locking int) *Activities {
	a := &Activities{byQueue: map[int64]*Activity{}, locking: locking}
	a.rest.all, a.rest.locking, a.rest.enrolling = &a.all, make(chan struct{}, locking), make(chan struct{}, 1)
	a.rest.alone = newSemaphore(1)
	return a
}

// Reset drops the counts, which another history of the database might credit to other queues.
func (a *Activities) Reset() {
	a.mu.Lock()
	defer a.mu.Unlock()
	clear(a.byQueue)
}

// Of returns the activity of the queue with the row ID.
func (a *Activities) Of(queue int64) *Activity {
	a.mu.Lock()
	defer a.mu.Unlock()
	found := a.byQueue[queue]
	if found == nil {
		if len(a.byQueue) >= maxActivities {
			return &a.rest
		}
		found = &Activity{all: &a.all, locking: make(chan struct{}, a.locking), enrolling: make(chan struct{}, 1)}
		found.alone = newSemaphore(1)
		a.byQueue[queue] = found
	}
	return found
}

// CountPush counts one push to a partition.
func (a *Activity) CountPush(messages int) {
	a.pushRequests.Add(1)
	a.pushMessages.Add(int64(messages))
	a.all.pushRequests.Add(1)
	a.all.pushMessages.Add(int64(messages))
}

// CountPop counts a pop that has returned messages. Call CountDelivered for each of its partitions.
func (a *Activity) CountPop() {
	a.popRequests.Add(1)
	a.all.popRequests.Add(1)
}

// CountDelivered counts the messages of one partition in a response, and the age of the first one.
func (a *Activity) CountDelivered(messages int, lagMillis int64) {
	a.popMessages.Add(int64(messages))
	a.all.popMessages.Add(int64(messages))
	a.lagCount.Add(1)
	a.lagSumMillis.Add(lagMillis)
	for {
		highest := a.lagMaxMillis.Load()
		if lagMillis <= highest || a.lagMaxMillis.CompareAndSwap(highest, lagMillis) {
			return
		}
	}
}

// CountTransaction counts one partition or cursor of a committed transaction.
func (a *Activity) CountTransaction() { a.transactions.Add(1) }

// CountPartition counts a new partition.
func (a *Activity) CountPartition() { a.partitions.Add(1) }

// CountDeadLetters counts new dead letters.
func (a *Activity) CountDeadLetters(letters int) { a.letters.Add(int64(letters)) }

// CountConflated counts messages that a conflating group has passed without a delivery.
func (a *Activity) CountConflated(messages int64) { a.conflated.Add(messages) }

// CountRemoved counts the messages that retention has removed, by reason, and its transactions.
func (a *Activity) CountRemoved(expired, completed, evicted, steps int64) {
	a.expired.Add(expired)
	a.completed.Add(completed)
	a.evicted.Add(evicted)
	a.steps.Add(steps)
}

// Registrations counts the registrations of consumer groups that have ended, including failed ones.
func (a *Activity) Registrations() int64 { return a.registrations.Load() }

// MarkLocked tells transactions to expect long-held locks in the queue until that time.
func (a *Activity) MarkLocked(until time.Time) { a.lockedUntil.Store(until.UnixNano()) }

// SeemsLocked reports whether a mark of MarkLocked still applies.
func (a *Activity) SeemsLocked() bool { return a.lockedUntil.Load() > time.Now().UnixNano() }

// CountEmptyPop counts a pop that has returned nothing.
func (a *Activity) CountEmptyPop() {
	a.popRequests.Add(1)
	a.all.popRequests.Add(1)
	a.popEmpty.Add(1)
}

// CountAcks counts one request's accepted and refused acks.
func (a *Activity) CountAcks(success, failed int64) {
	a.ackRequests.Add(1)
	a.ackSuccess.Add(success)
	a.ackFailed.Add(failed)
	a.all.ackRequests.Add(1)
	a.all.ackMessages.Add(success + failed)
}

func (a *Activity) take(queue int64) metricrows.QueueActivity {
	return metricrows.QueueActivity{
		Queue: queue, PushRequests: a.pushRequests.Swap(0), PushMessages: a.pushMessages.Swap(0),
		PopRequests: a.popRequests.Swap(0), PopMessages: a.popMessages.Swap(0), PopEmpty: a.popEmpty.Swap(0),
		AckRequests: a.ackRequests.Swap(0), AckSuccess: a.ackSuccess.Swap(0), AckFailed: a.ackFailed.Swap(0),
		Transactions: a.transactions.Swap(0), PartitionsCreated: a.partitions.Swap(0), DeadLetters: a.letters.Swap(0),
		Expired: a.expired.Swap(0), Completed: a.completed.Swap(0), Evicted: a.evicted.Swap(0),
		RetentionSteps: a.steps.Swap(0),
		LagCount:       a.lagCount.Swap(0), LagSumMillis: a.lagSumMillis.Swap(0), LagMaxMillis: a.lagMaxMillis.Swap(0),
		Conflated: a.conflated.Swap(0),
	}
}

// Totals counts the requests and messages of a broker since its start.
type Totals struct {
	PushRequests, PushMessages int64
	PopRequests, PopMessages   int64
	AckRequests, AckMessages   int64
}

// Totals returns the counts of requests and messages since the start.
func (a *Activities) Totals() Totals {
	t := &a.all
	return Totals{
		PushRequests: t.pushRequests.Load(), PushMessages: t.pushMessages.Load(), PopRequests: t.popRequests.Load(),
		PopMessages: t.popMessages.Load(), AckRequests: t.ackRequests.Load(), AckMessages: t.ackMessages.Load(),
	}
}

// QueueActivity has the counts of one queue for a period.
type QueueActivity = metricrows.QueueActivity

// GiveBackActivity restores counts that could not be stored, so that they are reported again.
func (a *Activities) GiveBackActivity(lost []QueueActivity) {
	for i := range lost {
		l := &lost[i]
		queue := a.Of(l.Queue)
		queue.pushRequests.Add(l.PushRequests)
		queue.pushMessages.Add(l.PushMessages)
		queue.popRequests.Add(l.PopRequests)
		queue.popMessages.Add(l.PopMessages)
		queue.popEmpty.Add(l.PopEmpty)
		queue.ackRequests.Add(l.AckRequests)
		queue.ackSuccess.Add(l.AckSuccess)
		queue.ackFailed.Add(l.AckFailed)
		queue.transactions.Add(l.Transactions)
		queue.partitions.Add(l.PartitionsCreated)
		queue.letters.Add(l.DeadLetters)
		queue.expired.Add(l.Expired)
		queue.completed.Add(l.Completed)
		queue.evicted.Add(l.Evicted)
		queue.steps.Add(l.RetentionSteps)
		queue.lagCount.Add(l.LagCount)
		queue.lagSumMillis.Add(l.LagSumMillis)
		queue.conflated.Add(l.Conflated)
		queue.lagMaxMillis.Store(max(queue.lagMaxMillis.Load(), l.LagMaxMillis))
	}
}

// TakeCounts returns the numbers of failed flushes and of committed transactions since the last call.
func (a *Activities) TakeCounts() (failures, transactions int64) {
	return a.failures.Swap(0), a.bundled.Swap(0)
}

// GiveBackCounts restores a result of TakeCounts that could not be stored.
func (a *Activities) GiveBackCounts(failures, transactions int64) {
	a.failures.Add(failures)
	a.bundled.Add(transactions)
}

// Take returns and resets the counts of the queues that had any activity or have waiting pops, in the order of their
// IDs. waiting has the number of those pops by queue ID.
func (a *Activities) Take(waiting map[int64]int64) []QueueActivity {
	a.mu.Lock()
	defer a.mu.Unlock()

	var out []QueueActivity
	for id, queue := range a.byQueue {
		taken := queue.take(id)
		taken.Parked = waiting[id]
		if taken != (QueueActivity{Queue: id}) {
			out = append(out, taken)
		}
	}
	slices.SortFunc(out, func(a, b QueueActivity) int { return int(a.Queue - b.Queue) })
	return out
}

// Shared returns the activity for work whose queue is unknown. Its counts are never reported.
func (a *Activities) Shared() *Activity { return &a.rest }

// CountFailedFlush adds a failure to TakeCounts.
func (a *Activities) CountFailedFlush() { a.failures.Add(1) }

// CountTransaction adds a transaction to TakeCounts.
func (a *Activities) CountTransaction() { a.bundled.Add(1) }
