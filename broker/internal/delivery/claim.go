package delivery

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/download"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
)

const (
	// maxScanned bounds the work of one transaction that delivers nothing. A visit to a partition counts as
	// partitionCost records.
	maxScanned    = 16 << 10
	partitionCost = 8
	// bytesPerScan is how many bytes of a filtered record count as one more record.
	bytesPerScan = 1024
	// partitionsPerQuery bounds how many partitions are read ahead of their turn.
	partitionsPerQuery = 256
	// overdueLease is the lease time of a message that has exceeded Claim.MaxAttempts. If its broker dies, the message
	// and the rest of its key wait that long.
	overdueLease = 5 * time.Second
)

// Claim asks for messages.
type Claim struct {
	// Feed lists the partitions with unread messages.
	Feed *Feed
	// Keyed must match the group's mode.
	Keyed bool
	// Lease is the ID of the new lease.
	Lease uuid.UUID
	// LeaseTime replaces the queue's if it is positive.
	LeaseTime time.Duration
	// Partition, if not 0, is the only partition to take from.
	Partition int64
	// Tasks are those that the consumer knows. They count only in a routed group.
	Tasks taskinfo.Set
	// Batch is the most messages to take.
	Batch int
	// Partitions, if positive, is the most partitions to take from.
	Partitions int
	// PerKey is the most messages of one key to take.
	PerKey int
	// FillsKeys takes as many messages of one key as it can before it takes from the next, which leaves more keys to
	// other claims. Otherwise unread messages are taken in offset order.
	FillsKeys bool
	// MaxBytes limits the size of the messages. The first is taken whatever its size.
	MaxBytes int
	// AutoAck settles the messages instead of leasing them.
	AutoAck bool
	// QueueVersion, if not 0, must be the version of the queue's options.
	QueueVersion int64
	// MaxAttempts, if positive, is the number of deliveries after which a message is leased for overdueLease instead,
	// so that the caller can move it elsewhere.
	MaxAttempts int
	// Abandoned, if not nil, is set once the consumer has left. The claim then takes nothing.
	Abandoned *atomic.Bool
	// OnlyAppended says that since a claim last found nothing more, the caller has heard of nothing but its own
	// appends and announced ones. The claim may then be served without looking for other messages.
	OnlyAppended bool
	// Arrived is when the consumer asked. Downloads that failed before then are repeated.
	Arrived time.Time
	// Deadline is when the claim stops waiting for downloads.
	Deadline time.Time
	// WaitsOnce ends the claim as Incomplete if a download is slow, so that the caller can try other queues.
	WaitsOnce bool
	// FeedIsPartial says that the feed is still being filled, so that a fair group cannot share its turns yet.
	FeedIsPartial bool

	wait *download.Wait
	// only, if not nil, narrows the tasks for one step of the claim.
	only func(task string) bool
}

func (c *Claim) leaseTime(policy *Policy) time.Duration {
	if c.LeaseTime > 0 {
		return c.LeaseTime
	}
	return policy.LeaseTime
}

func (c *Claim) abandoned() bool { return c.Abandoned != nil && c.Abandoned.Load() }

// Delivered is a claimed message.
type Delivered struct {
	*Record
	// Attempt is 1 for the first delivery.
	Attempt int
	// Uncounted is the number of earlier deliveries that did not end in a Failed ack.
	Uncounted int
	// FirstDelivered is the time of the first delivery, in Unix microseconds.
	FirstDelivered int64
}

// Claimed is the result of a Claim.
type Claimed struct {
	// Messages are sorted by partition and offset.
	Messages []Delivered
	// At is the time of the claim, by the database's clock.
	At time.Time
	// AtLimit says that nothing was taken because too many messages are leased.
	AtLimit bool
	// Incomplete says that the search stopped early, so an empty result proves nothing.
	Incomplete bool
	// AwaitsFeed says that the claim is Incomplete because of Claim.FeedIsPartial.
	AwaitsFeed bool
	// Drained says that the round has left nothing for this claim's tasks: in the feed, or as an open message.
	Drained bool
	// LeavesLimited says that the round has left new messages of a limited task, unread or opened.
	LeavesLimited bool
	// Skipping says that the round has moved past filtered or removed messages.
	Skipping bool
	// Unreadable is set if a partition was skipped because it cannot be decoded or downloaded.
	Unreadable error

	// awaitsBodies says that the claim must run again after its downloads.
	awaitsBodies bool
}

// claimer serves one claim.
type claimer struct {
	*rules
	claim  *Claim
	result Claimed
	// room is how many more messages may be taken.
	room  int
	bytes int
	taken []*message
	from  map[int64]struct{}
	// bytesAhead is the size of the messages that were opened to fill keys.
	bytesAhead int
	// atMaxBytes says that a message did not fit.
	atMaxBytes bool
	// advanced says that the claim has read on in a partition, or has found a new one.
	advanced bool
	// tookWoken says that a woken job is among the taken messages.
	tookWoken bool
	cold      coldMisses
}

// claim leases messages that are already open before it reads new ones.
func (r *rules) claim(claim *Claim) (Claimed, error) {
	if claim.abandoned() {
		return Claimed{Incomplete: true}, nil
	}

	c := &claimer{rules: r, claim: claim, room: min(claim.Batch, r.allowed()), from: map[int64]struct{}{}}
	if c.room <= 0 {
		return Claimed{AtLimit: r.atLimit()}, nil
	}

	r.claiming = c
	defer func() { r.claiming = nil }()
	if err := c.beginSharing(); err != nil {
		return Claimed{}, err
	}

	isPutOff, err := c.prefetch()
	if err != nil {
		return Claimed{}, err
	}
	if isPutOff {
		return putOff(download.ErrSoon), nil
	}

	if err := c.classifyLeases(); err != nil {
		return Claimed{}, err
	}

	claim.Feed.fair = r.jobs.Fair
	if err := c.takeSuspect(); err != nil {
		return Claimed{}, err
	}
	if err := c.takeWokenFirst(); err != nil {
		return Claimed{}, err
	}

	for _, step := range c.laterSteps() {
		if err := step(); err != nil {
			return Claimed{}, err
		}
	}

	c.dropIdleWaiters()
	c.finish()
	c.finishCold()
	return c.result, nil
}

// laterSteps returns the steps that follow takeWokenFirst.
func (c *claimer) laterSteps() []func() error {
	// Without alternating, a message that is retried for ever would starve the others, or be starved by them.
	if !c.tookWoken { // those take every other claim, which would leave all the rest with the same order
		c.claims++
	}

	switch {
	case c.sharesFairly():
		return []func() error{c.takeOwedTurns, c.takeFairly}
	case c.claims%2 == 0:
		return []func() error{
			c.takeOwedTurns, c.takeRepeated, c.openNextPartition, c.takeOrdinary, c.takeUnread, c.takeWoken,
		}
	default:
		return []func() error{
			c.takeOwedTurns, c.openNextPartition, c.takeOrdinary, c.takeUnread, c.takeRepeated, c.takeWoken,
		}
	}
}

func (c *claimer) finish() {
	c.result.At = c.now
	c.result.AtLimit = len(c.taken) == 0 && c.atLimit()
	c.result.Incomplete = c.result.Incomplete || len(c.needCursors) > 0
	c.result.Skipping = c.skipped
	c.rate.take(len(c.taken))
	if c.claim.AutoAck {
		for _, m := range c.taken {
			c.complete(m, "")
		}
	}

	slices.SortFunc(c.result.Messages, func(a, b Delivered) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
}

// done reports whether the claim is full, or the transaction has done enough.
func (c *claimer) done() bool {
	if c.room == 0 {
		return true
	}
	if c.scanned >= maxScanned || c.log.exhausted() || c.cold.stopped {
		c.result.Incomplete = true
		return true
	}
	return false
}

// accepts reports whether the claim may take from the partition.
func (c *claimer) accepts(partitionID int64) bool {
	_, used := c.from[partitionID]
	return used || c.claim.Partitions <= 0 || len(c.from) < c.claim.Partitions
}

// fits reports whether the record is within the size limit, and ends the claim if it is not.
func (c *claimer) fits(record *Record) bool {
	if len(c.taken) > 0 && c.bytes+record.size() > c.claim.MaxBytes {
		c.room = 0
		c.atMaxBytes = true
	}
	return c.room > 0
}

// leasedStatus returns the status of a message once this claim holds it.
func (c *claimer) leasedStatus(next status) status {
	leaseTime := c.claim.leaseTime(c.policy)
	if c.claim.MaxAttempts > 0 && int(next.attempts) >= c.claim.MaxAttempts {
		leaseTime = overdueLease
	}
	c.hastened = c.hastened || leaseTime < time.Second

	next.leased = true
	next.lease = c.claim.Lease
	c.setDue(&next, leaseTime)
	next.attempts++
	if next.firstDelivered == 0 {
		next.firstDelivered = c.now.UnixMicro()
	}

	next.redelivered = 0
	if c.timesAttempts() && next.attempts > 1 {
		next.redelivered = c.now.UnixMicro()
	}
	return next
}

// deliver adds a message that has just been leased to the result.
func (c *claimer) deliver(m *message, record *Record) {
	delivered := Delivered{Record: record, Attempt: int(m.attempts), FirstDelivered: m.firstDelivered}
	delivered.Uncounted = int(max(m.attempts-1-m.failures, 0)) // a message can also be failed while it waits
	c.result.Messages = append(c.result.Messages, delivered)
	c.taken = append(c.taken, m)
	c.pass(m)
	c.from[record.Partition] = struct{}{}
	c.bytes += record.size()
	c.room--
}

// skipUnreadable records an error that concerns one partition, and returns any other.
func (c *claimer) skipUnreadable(partitionID int64, err error) error {
	if !isUnreadable(err) {
		return err
	}
	if isCold(err) {
		c.skipCold(partitionID, err)
		return nil
	}
	c.result.Unreadable = err
	return nil
}

// takeSuspect leases one message that keeps expiring, and nothing with it. A group has one such lease at a time.
func (c *claimer) takeSuspect() error {
	if c.policy.DeliveryLimit == 0 || c.leasedSuspects > 0 {
		return nil
	}

	room := c.room
	c.room = 1
	if err := c.takeReady(suspect); err != nil {
		return err
	}

	if len(c.taken) == 0 {
		c.room = room
	}
	c.counts.Isolated += len(c.taken)
	return nil
}

// takeOrdinary leases open messages. Whenever they have filled a claim, partitions that have only unread ones go first
// in the next. Otherwise one key's backlog would take every delivery that a limit allows.
func (c *claimer) takeOrdinary() error {
	opensOthers := c.claim.FillsKeys && !c.nearMaxOpen(0) // see openNextPartition
	if c.claim.Partition != 0 || opensOthers || c.isFull() {
		return c.takeReady(ordinary)
	}

	if c.unreadIsOwed {
		c.unreadIsOwed = false
		if err := c.readFeed(c.readUnlessReady); err != nil {
			return err
		}
	}

	taken := len(c.taken)
	err := c.takeReady(ordinary)
	c.unreadIsOwed = len(c.taken) > taken && c.isFull()
	return err
}

// isFull reports whether the claim can take nothing from a further partition.
func (c *claimer) isFull() bool {
	return c.room == 0 || c.claim.Partitions > 0 && len(c.from) >= c.claim.Partitions
}

func (c *claimer) takeRepeated() error {
	if err := c.takeReady(repeated); err != nil {
		return err
	}
	if c.policy.DeliveryLimit > 0 {
		return nil
	}
	return c.takeReady(suspect) // the limit has been switched off
}

// takeReady leases open messages of one class, a partition at a time.
func (c *claimer) takeReady(class class) error {
	for _, batch := range c.readyBatches(class) {
		if c.done() {
			return nil
		}
		if err := c.expectReady(batch, class); err != nil {
			return err
		}

		for _, w := range batch {
			if c.done() || !c.accepts(w.partition) {
				continue
			}
			if err := c.skipUnreadable(w.partition, c.takeReadyIn(w.partition, class)); err != nil {
				return err
			}
		}
	}
	return nil
}

// expectReady announces the partitions, and the messages that the claim is likely to take from them.
func (c *claimer) expectReady(batch []want, class class) error {
	if err := c.log.expectPartitions(batch); err != nil {
		return err
	}
	if c.claim.Partitions > 0 {
		batch = batch[:min(len(batch), c.claim.Partitions-len(c.from))]
	}

	var messages []*message
	for _, w := range batch {
		messages = append(messages, c.likelyIn(w.partition, class, c.room-len(messages))...)
	}
	return c.log.expectMessages(messages)
}

// likelyIn returns about limit open messages that the claim would take from a partition.
func (c *claimer) likelyIn(partitionID int64, class class, limit int) []*message {
	var messages []*message
	limit = min(limit, c.allowedIn(partitionID))
	for _, first := range c.leadingIn(c.linesFor(c.claim, c.partitions[partitionID], class), max(limit, 0)) {
		if len(messages) >= limit {
			break
		}
		messages = append(messages, first)
		messages = append(messages, c.followers(first)...)
	}
	return messages
}

// readyBatches lists the partitions to visit for a class, in batches that share a query.
func (c *claimer) readyBatches(class class) [][]want {
	if c.claim.Partition != 0 {
		if !c.hasReadyIn(c.claim, c.claim.Partition, class) {
			return nil
		}
		return [][]want{{{partition: c.claim.Partition}}}
	}

	// Listing more than the claim needs leaves alternatives to partitions that are unreadable or were emptied.
	var wanted []want
	turn := c.ready[class].Front()
	for ; turn != nil && c.room > 0 && len(wanted) < c.room+partitionsPerQuery; turn = turn.Next() {
		if id := turn.Value.(*partition).id; c.allowedIn(id) > 0 && c.hasReadyIn(c.claim, id, class) {
			wanted = append(wanted, want{partition: id})
		}
	}
	return slices.Collect(slices.Chunk(wanted, min(max(c.room, 1), partitionsPerQuery)))
}

func (c *claimer) takeReadyIn(partitionID int64, class class) error {
	if _, err := c.locate(partitionID); err != nil {
		return err
	}

	p := c.partitions[partitionID]
	if p.turn[class] == nil {
		c.result.Incomplete = true // retention emptied it, which may have freed other messages
		c.scanned += partitionCost
		return nil
	}
	c.ready[class].MoveToBack(p.turn[class])

	withheld := c.limitRoom(c.allowedIn(partitionID))
	defer c.restoreRoom(withheld)

	if err := c.openValues(p); err != nil {
		return err
	}

	// Taking a message can make others ready, also in a line that did not exist.
	for c.hasReadyIn(c.claim, partitionID, class) && !c.done() {
		if err := c.takeLines(c.linesFor(c.claim, p, class)); err != nil {
			return err
		}
	}
	return nil
}

// takeLines leases ready messages until the claim is done, or the lines have nothing more for it.
func (c *claimer) takeLines(lines []*taskLine) error {
	if err := c.log.expectMessages(c.leadingIn(lines, c.room)); err != nil {
		return err
	}

	for l := c.firstLane(lines); l != nil && !c.done(); l = c.firstLane(lines) {
		first := l.first()
		l.line.turns.MoveToBack(l.turn)
		if err := c.openWindow(first); err != nil || c.done() {
			return err
		}
		if err := c.takeKey(first); err != nil {
			return err
		}
	}
	return nil
}

// takeKey leases a deliverable message and the messages of its key that may go with it.
func (c *claimer) takeKey(m *message) error {
	if err := c.log.expectMessages(c.followers(m)); err != nil {
		return err
	}

	for held := 1; ; held++ {
		record, err := c.log.content(m)
		if err != nil {
			return err
		}
		// The filter may have changed since the message was read.
		if record == nil || !m.replayed && c.filtersOut(record) {
			if record == nil {
				c.drop(m)
			} else {
				c.dropFor(m, jobinfo.ReasonFiltered)
			}
			c.skipped = true
			c.scanned++
			return nil
		}
		if c.awaitsLetter(m) {
			return c.endAtLimit(m, c.ending(m, ""))
		}
		_, wasClassified := c.reduce(m.route)
		c.classify(m, c.routeOf(record))
		mayLease, err := c.mayLease(m.route)
		if err != nil {
			return err
		}
		if !mayLease {
			c.scanned++
			if wasClassified {
				return nil
			}
			return c.classifyReady()
		}
		if !c.fits(record) {
			return nil
		}

		wasWoken := m.class() == woken
		c.update(m, c.leasedStatus(m.status))
		c.deliver(m, record)
		if wasWoken {
			c.noteWokenTurn(m)
		} else {
			c.noteTurn(m, true)
		}

		if m.chain == nil || !c.extendsKey(m, held) || c.done() {
			return nil
		}
		m = messageOf(m.inChain.Next())
		if m == nil || m.leased || m.delayed || m.class() == suspect && c.policy.DeliveryLimit > 0 {
			return nil
		}
	}
}

// followers returns the messages that may go with the first of a key.
func (c *claimer) followers(first *message) []*message {
	if first.chain == nil {
		return nil
	}

	var later []*message
	limit := min(c.claim.PerKey, c.room) - 1
	for next := first.inChain.Next(); next != nil && len(later) < limit; next = next.Next() {
		later = append(later, messageOf(next))
	}
	return later
}

// extendsKey reports whether the message after last in its key may join the lease, which holds the given number of
// that key. After a negative ack, the later messages wait until the failed one is settled.
func (c *claimer) extendsKey(last *message, held int) bool {
	return last.leased && last.lease == c.claim.Lease && !last.rejected && held < c.claim.PerKey
}
