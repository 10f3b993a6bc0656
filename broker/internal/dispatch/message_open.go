package dispatch

import (
	"context"
	"time"

	"waggle/broker/internal/delivery"
	"waggle/broker/internal/dispatch/poller"
)

// An open message becomes available without an append: its lease or retry delay ends, or the message before it is
// settled. This broker's rounds report that, timers cover their deadlines, and polls cover the rounds of peers.

// RoundEnded wakes the pops that the round may concern, here and on other brokers.
func (d *Dispatcher) RoundEnded(event *delivery.Event) {
	d.mu.Lock()
	if s := d.sets.byKey[setKey{event.Group.Queue, event.Group.ID}]; s != nil && s.history == event.Group.History {
		s.mode.(*messageMode).roundEnded(event)
		s.dispatch()
	}
	d.unlock()
	for _, partition := range event.Siblings {
		d.tasks.Go(func() { d.wakeSibling(partition) })
	}
	if event.Announce == 0 {
		return
	}

	// If the names are not cached, the peers' polls find the change.
	if q, p := d.catalog.CachedOwner(event.Announce); q != nil {
		d.hints.Wake(q.Tenant, q.Name, p.Name)
	} else if event.Woken {
		d.tasks.Go(func() { d.announceUncached(event.Group.Queue, event.Announce) })
	}
}

// wakeSibling wakes the pops of another priority, whose jobs wait for a limit. If it fails, they try again soon anyway.
func (d *Dispatcher) wakeSibling(partition int64) {
	ctx, cancel := context.WithTimeout(d.tasks.Context(), d.timing.Database)
	defer cancel()
	partitions, err := d.catalog.PartitionsByID(ctx, []int64{partition})
	p := partitions[partition]
	if err != nil || p == nil {
		return
	}

	d.Wakes().wake(p, pushed{})
	queues, err := d.catalog.QueuesByID(ctx, []int64{p.QueueID})
	if q := queues[p.QueueID]; err == nil && q != nil {
		d.hints.Wake(q.Tenant, q.Name, p.Name)
	}
}

// announceUncached reads the names first. A broker that only takes signals, or the leader, has never needed them.
func (d *Dispatcher) announceUncached(queue, partition int64) {
	ctx, cancel := context.WithTimeout(d.tasks.Context(), d.timing.Database)
	defer cancel()
	queues, err := d.catalog.QueuesByID(ctx, []int64{queue})
	if err != nil || queues[queue] == nil {
		return
	}

	partitions, err := d.catalog.PartitionsByID(ctx, []int64{partition})
	if err == nil && partitions[partition] != nil {
		d.hints.Wake(queues[queue].Tenant, queues[queue].Name, partitions[partition].Name)
	}
}

func (m *messageMode) roundEnded(event *delivery.Event) {
	for id, wait := range event.Postponed {
		m.postpone(id, wait)
	}
	for _, id := range event.Ready {
		if e := m.set.partitions.Find(id); e != nil {
			m.addForeignNews(e.Partition().Name)
		} else {
			m.hasNews = true
		}
	}
	if event.Wake > 0 {
		m.wakeAt(time.Now().Add(event.Wake))
	}

	m.missesWakes = !m.d.messages.hasMesh && event.Group.HasOpen()
	m.hasNews = m.hasNews || event.Available
}

// postpone offers a partition to the feed again after the wait.
func (m *messageMode) postpone(partition int64, wait time.Duration) {
	if e := m.set.partitions.Find(partition); e != nil {
		e.Delay(time.Now().Add(wait))
		return
	}

	m.d.after(wait, func() { // its entry has been pruned
		m.feed.Offer(partition)
		m.hasNews = true
		m.set.dispatch()
	})
}

// wakeAt makes the calls claim again at the time, unless what was due has been settled by then.
func (m *messageMode) wakeAt(at time.Time) {
	m.set.setAlarm(&m.due, at, func() {
		next, isCalm := m.group().NextDue()
		switch {
		case isCalm && next.IsZero():
		case isCalm && time.Until(next) > 0:
			m.wakeAt(next)
		default:
			m.hasNews = true
		}
	})
}

// pollOpenMessages covers lost wakes, and the leases of brokers that have died. It includes sets without waiting pops,
// because their next long poll may make no claim.
func (t pollTarget) pollOpenMessages(ctx context.Context, scope poller.Scope) error {
	d := t.d
	var groups []delivery.GroupRef
	modes := map[int64]*messageMode{}

	d.mu.Lock()
	for _, s := range t.setsRead(scope) {
		m, hasMessageDelivery := s.mode.(*messageMode)
		if hasMessageDelivery && !m.firstClaim.isDeferred && d.db.IsCurrent(s.history) {
			groups = append(groups, s.GroupRef())
			modes[s.key.group] = m
		}
	}
	d.unlock()
	if len(groups) == 0 {
		return nil
	}

	waits, err := d.delivery.Poll(ctx, groups)
	for id, wait := range waits {
		m := modes[id]
		m.set.update(func() { m.expectPeerDeadline(wait) })
	}
	return err
}

// expectPeerDeadline takes the time until a message of the group is due. The next poll covers a long one.
func (m *messageMode) expectPeerDeadline(wait time.Duration) {
	m.set.isQuiet = false
	if wait <= 0 {
		m.hasNews = true
	} else if wait < m.d.timing.PeerHorizon {
		m.set.setAlarm(&m.peerDue, time.Now().Add(wait), func() { m.hasNews = true })
	}
}
