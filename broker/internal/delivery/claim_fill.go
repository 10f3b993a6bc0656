package delivery

// A claim with FillsKeys takes all it can of one key before it takes from the next. Keys are interleaved in the log, so
// it opens the messages ahead without leasing them, and then follows the key's chain. To brokers of earlier releases
// these are ordinary open messages that can be delivered.

const (
	// fillWindow is how many offsets after a key's first message are open before the key is taken. Twice as many are
	// read at a time, so that most claims read nothing.
	fillWindow = 1024
	// maxFillBytes bounds the messages that one claim opens without leasing them.
	maxFillBytes = 16 << 20
)

// openNextPartition gives the feed's first partition a turn among those with open messages. Those are read ahead for
// as long as they have a backlog, so it would otherwise wait until all of them are empty.
func (c *claimer) openNextPartition() error {
	if !c.claim.FillsKeys || c.claim.Partition != 0 || !c.canReadAhead() {
		return nil
	}

	feed := c.claim.Feed
	feed.resume(c.rules)
	next := feed.next(c.room, 1, c.reads)
	if len(next) == 0 {
		return nil
	}

	w := next[0]
	if p := c.partitions[w.partition]; p != nil && p.turn[ordinary] != nil {
		feed.order.MoveToBack(feed.unread[w.partition])
		return nil
	}
	return c.visit(w, func(partitionID int64, at *position) error {
		return c.readAhead(partitionID, at, at.next+2*fillWindow)
	})
}

// openWindow opens the messages that follow the first of a key.
func (c *claimer) openWindow(first *message) error {
	if !c.claim.FillsKeys || first.chain == nil || !c.canReadAhead() {
		return nil
	}

	at, err := c.log.position(first.partition.id)
	if err != nil {
		return err
	}
	if at.next >= min(at.end, first.offset+fillWindow) {
		return nil
	}
	return c.visit(want{partition: first.partition.id}, func(partitionID int64, at *position) error {
		return c.readAhead(partitionID, at, first.offset+2*fillWindow)
	})
}

func (c *claimer) canReadAhead() bool {
	return !c.nearMaxOpen(0) && c.bytesAhead < maxFillBytes && !c.done()
}

// readAhead opens the messages before the offset, and leases none.
func (c *claimer) readAhead(partitionID int64, at *position, before int64) error {
	for at.next < min(at.end, before) && c.canReadAhead() {
		record, err := c.nextUnread(partitionID, at)
		if record == nil {
			return err
		}

		passes, err := c.passes(record)
		if err != nil {
			return err
		}
		if !passes {
			c.admit(record, status{})
			c.bytesAhead += record.size()
			c.scanned++
		}
		at.next = record.Offset + 1
	}
	return nil
}
