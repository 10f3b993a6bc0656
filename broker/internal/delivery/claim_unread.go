package delivery

import (
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/internal/holdback"
)

// takeUnread reads the log, a partition at a time.
func (c *claimer) takeUnread() error {
	if c.claim.Partition == 0 {
		return c.readFeed(c.read)
	}

	c.claim.Feed.resume(c.rules)
	if c.claim.Feed.unread[c.claim.Partition] == nil || c.done() {
		return nil
	}
	return c.visit(want{partition: c.claim.Partition, messages: c.room}, c.read)
}

// readFeed visits the feed's partitions in turn, until the claim is done.
func (c *claimer) readFeed(read func(partitionID int64, at *position) error) error {
	feed := c.claim.Feed
	feed.resume(c.rules)

	// Every visit removes its partition from the feed or moves it to the back.
	// The batches grow, in case most partitions turn out to be empty.
	visited := map[int64]bool{} // the partitions of held tasks stay in front, and are never visited
	for left, least := feed.order.Len(), 1; left > 0 && !c.done(); least = min(4*least, partitionsPerQuery) {
		batch := feed.next(c.room, least, c.reads)
		if len(batch) == 0 {
			return nil // the rest belongs to tasks that are held
		}
		batch = batch[:min(len(batch), left)]
		left -= len(batch)
		if err := c.log.expectPartitions(batch); err != nil {
			return err
		}

		for _, w := range batch {
			if c.done() || !c.accepts(w.partition) || c.routed && visited[w.partition] {
				return nil
			}
			visited[w.partition] = true
			if err := c.visit(w, read); err != nil {
				return err
			}
		}
	}
	return nil
}

// readUnlessReady leaves out a partition whose open messages must go first.
func (c *claimer) readUnlessReady(partitionID int64, at *position) error {
	if c.hasReadyIn(c.claim, partitionID, ordinary) {
		return nil
	}
	return c.read(partitionID, at)
}

// visit reads one partition, and decides whether it stays in the feed.
func (c *claimer) visit(w want, read func(partitionID int64, at *position) error) error {
	feed := c.claim.Feed
	if err := c.log.expectPartitions([]want{w}); err != nil {
		return err
	}
	at, err := c.locate(w.partition)
	if err != nil {
		return err
	}

	if at.noCursor && !at.gone {
		feed.remove(w.partition)
		c.needCursors = append(c.needCursors, w.partition)
		c.advanced = true
		c.scanned += partitionCost
		return nil
	}

	first := at.next
	taken := len(c.taken)
	err = read(w.partition, at)
	if at.next > first {
		c.markRead(w.partition, at.next-1)
		c.advanced = true
	}
	if len(c.taken) == taken && err == nil {
		c.scanned += partitionCost
	}

	switch {
	case at.next >= at.end:
		feed.remove(w.partition)
	case !c.mayRead(w.partition) || c.isHeldBulk(feed, w.partition):
		feed.stall(w.partition)
	case feed.unread[w.partition] != nil:
		feed.rotate(w.partition, at.end-at.next)
	}
	return c.skipUnreadable(w.partition, err)
}

// read opens messages in offset order. It leases those that are not held or behind their key, and leaves the others
// waiting.
func (c *claimer) read(partitionID int64, at *position) error {
	if c.claim.FillsKeys && c.cold.partitions[partitionID] {
		return nil // it would open a message in every round, and lease none
	}

	withheld := c.limitRoom(c.allowedIn(partitionID))
	defer c.restoreRoom(withheld)

	owner := c.claim.Feed.ownerOf(partitionID)
	for at.next < at.end && !c.done() && c.mayOpen(partitionID) && c.reads(owner) {
		if c.isHeldBulk(c.claim.Feed, partitionID) {
			return nil
		}
		record, err := c.nextUnread(partitionID, at)
		if record == nil {
			return err
		}
		passes, err := c.passes(record)

		switch {
		case err != nil:
			return err
		case passes:
		case !c.keyAllows(record) || !c.admits(c.claim, c.routeOf(record)):
			c.admit(record, status{})
			c.scanned++
		case !c.fits(record):
			return nil
		case (c.claim.FillsKeys || c.awaitsTurn(record, at)) && !c.keyIsBusy(partitionID, record.key):
			c.admit(record, status{})
			at.next = record.Offset + 1
			if err := c.takeReadyIn(partitionID, ordinary); err != nil {
				return err
			}
			continue // that has read on
		default:
			if err := c.leaseUnread(record); err != nil {
				return err
			}
		}
		at.next = record.Offset + 1
	}
	return nil
}

// leaseUnread opens a message, and leases it unless its limits turn out to hold it.
func (c *claimer) leaseUnread(record *Record) error {
	mayLease, err := c.mayLease(record.route)
	if err != nil {
		return err
	}
	if !mayLease {
		c.admit(record, status{})
		c.scanned++
		return nil
	}

	m := c.admit(record, c.leasedStatus(status{}))
	c.deliver(m, record)
	c.noteTurn(m, false)
	return nil
}

// nextUnread returns the partition's next message, or nil if this claim can read no more of it.
func (c *claimer) nextUnread(partitionID int64, at *position) (*Record, error) {
	first := at.next
	record, err := c.log.unread(partitionID)
	c.skipped = c.skipped || at.next > first
	if at.next > first && (c.jobs.History || c.jobs.Cancels) { // a row for each gap is too costly for other groups
		removed := store.Dropped{Place: store.Place{Partition: partitionID, Offset: first}, End: at.next}
		c.dropped = append(c.dropped, removed)
	}
	if err != nil {
		return nil, c.postponeCold(partitionID, at, err)
	}
	if record == nil { // the rest has been removed, or the transaction has read enough
		c.result.Incomplete = c.result.Incomplete || at.next < at.end
		return nil, nil
	}

	if wait := c.untilVisible(record, at); wait > 0 {
		c.postpone(partitionID, wait)
		return nil, nil
	}
	return record, nil
}

// passes reports whether the group moves past the record without opening it.
func (c *claimer) passes(record *Record) (bool, error) {
	if c.replays > 0 && c.find(record.Partition, record.Offset) != nil {
		c.scanned++ // after a seek, its replay stands for it
		return true, nil
	}

	if c.jobs.Cancels {
		cancelled, err := c.log.isCancelled(store.Place{Partition: record.Partition, Offset: record.Offset})
		if cancelled || err != nil {
			c.skipped = true
			c.scanned++
			return true, err
		}
	}
	return c.filtersOut(record), nil
}

// filtersOut reports whether the group's filter rejects the record, and counts it if so.
func (c *claimer) filtersOut(record *Record) bool {
	if c.filter.Match(record.Metadata, record.Payload) {
		return false
	}

	c.counts.Filtered++
	c.skipped = true
	c.scanned += 1 + record.size()/bytesPerScan
	return true
}

// keyAllows reports whether a message that was just read may be leased.
func (c *claimer) keyAllows(record *Record) bool {
	if !c.keyIsBusy(record.Partition, record.key) {
		return true
	}
	chain := c.partitions[record.Partition].chains[record.key]
	return c.extendsKey(messageOf(chain.messages.Back()), chain.leased) // a claim that holds the last holds them all
}

// untilVisible applies the queue's delayedProcessing and windowBuffer.
func (r *rules) untilVisible(record *Record, at *position) time.Duration {
	var wait time.Duration
	if r.policy.Delay > 0 {
		wait = record.CreatedAt.Add(r.policy.Delay).Sub(r.now)
		if wait > r.policy.Delay+holdback.Slack {
			wait = r.holdback.Delay(record.Partition, record.Offset, at.end, r.policy.Delay)
		}
	}
	if r.policy.Quiet > 0 {
		quiet := at.appendedAt.Add(r.policy.Quiet).Sub(r.now)
		if quiet > r.policy.Quiet+holdback.Slack {
			quiet = r.holdback.Quiet(record.Partition, at.end, r.policy.Quiet)
		}
		wait = max(wait, quiet)
	}
	return wait
}

func (c *claimer) postpone(partitionID int64, wait time.Duration) {
	c.claim.Feed.remove(partitionID)
	if c.postponed == nil {
		c.postponed = map[int64]time.Duration{}
	}
	c.postponed[partitionID] = wait
}
