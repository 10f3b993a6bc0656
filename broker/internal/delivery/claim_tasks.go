package delivery

import "maps"

// reads reports whether the claim reads the partitions of a task now. Those of no task are shared.
func (c *claimer) reads(owner string) bool { return c.readsFor(c.claim, owner) }

// While a task is at its limit, its jobs with a key are open, and the others are unread in its partition. The two kinds
// take turns, because whichever a claim reaches first would get every lease that the limit allows.

// noteTurn follows the lease of a message.
func (c *claimer) noteTurn(m *message, wasOpen bool) {
	task := m.route.Task
	if rule := c.ruleOf(task); rule.isLimited() && !rule.hasValues() && !c.wouldRead(task) {
		c.unreadGoesFirst[task] = wasOpen
	}
}

// wouldRead is reads for a task that may have no job left, whose refusal must make no waiter.
func (c *claimer) wouldRead(task string) bool {
	c.claiming = nil
	defer func() { c.claiming = c }()
	return c.reads(task)
}

// takeOwedTurns begins a claim with the kind of job that did not get a task's last lease.
func (c *claimer) takeOwedTurns() error {
	if len(c.unreadGoesFirst) == 0 || c.claim.Partition != 0 {
		return nil
	}

	for task, isUnread := range maps.Clone(c.unreadGoesFirst) {
		if c.done() || !c.wouldRead(task) {
			continue
		}

		delete(c.unreadGoesFirst, task)
		take := c.takeOpenOf
		if isUnread {
			take = c.takeUnreadOf
		}
		if err := take(task); err != nil {
			return err
		}
	}
	return nil
}

func (c *claimer) takeUnreadOf(task string) error {
	for _, p := range c.claim.Feed.first(1, func(owner string) bool { return owner == task }) {
		if c.accepts(p.id) {
			return c.visit(want{partition: p.id, messages: c.room}, c.read)
		}
	}
	return nil
}

// takeOpenOf does nothing unless the group is fair, because open messages go first in any other.
func (c *claimer) takeOpenOf(task string) error {
	for turn := c.ready[ordinary].Front(); turn != nil && c.jobs.Fair; turn = turn.Next() {
		if p := turn.Value.(*partition); p.lines[ordinary][task] != nil && c.accepts(p.id) {
			return c.skipUnreadable(p.id, c.takeReadyIn(p.id, ordinary))
		}
	}
	return nil
}

// The values of a task's argument take turns, but share partitions. A claim therefore opens the messages of such a
// backlog before it chooses among them, as it does to fill a key.

// awaitsTurn reports whether a record that was just read must compete with the values behind it, or share a query for
// overrides with them.
func (c *claimer) awaitsTurn(record *Record, at *position) bool {
	if record.route.Arguments() == 0 || c.claim.Feed.isBulk(record.Partition) || !c.canOpenValues() {
		return false
	}
	left := at.end - record.Offset
	return left > int64(c.room) || left > 1 && len(c.lackedOverrides(record.route)) > 0
}

// isHeldBulk reports whether a partition is that of one value, and a job that was read from it has not been leased. Its
// later jobs would only wait behind that one. This relies on recheckInterval, in case that job is cancelled.
func (r *rules) isHeldBulk(feed *Feed, partitionID int64) bool {
	p := r.partitions[partitionID]
	return r.app != nil && p != nil && p.turn[ordinary] != nil && feed.isBulk(partitionID)
}

// canOpenValues leaves half of maxOpen to the messages that have to be opened.
func (c *claimer) canOpenValues() bool { return c.openFromLog() < c.jobs.MaxOpen/2 && c.canReadAhead() }

// openValues opens the next messages of a partition whose ready ones take turns by value.
func (c *claimer) openValues(p *partition) error {
	if len(c.lanesAt) == 0 || c.claim.Feed.unread[p.id] == nil || c.claim.Feed.isBulk(p.id) || !c.canOpenValues() {
		return nil
	}

	for task := range p.lines[ordinary] {
		if c.ruleOf(task).hasValues() && c.offers(c.claim, task) {
			return c.visit(want{partition: p.id}, func(partitionID int64, at *position) error {
				return c.readAhead(partitionID, at, at.next+2*fillWindow)
			})
		}
	}
	return nil
}
