package delivery

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/internal/tail"
)

// MaxDirectClaim is the most messages of a direct claim, which writes a row for each.
const MaxDirectClaim = 16

// planDirect returns nil unless all requests suit a direct round. Otherwise they may as well share an ordinary one.
func (g *Group) planDirect(requests []*request) *directRound {
	d := &directRound{}
	for _, r := range requests {
		switch {
		case r.completes != nil:
			d.acks = append(d.acks, r)
		case r.claim != nil && r.claim.OnlyAppended:
			d.claims = append(d.claims, r)
		default:
			return nil
		}
	}

	g.stateMu.Lock()
	defer g.stateMu.Unlock()

	r := d.begin(g)
	if r == nil || !d.planAcks(r) || !d.planClaims(r) {
		return nil
	}
	return d
}

// begin returns rules to plan with, or nil if the group needs an ordinary round. It is called with stateMu held.
func (d *directRound) begin(g *Group) *rules {
	if g.state == nil || g.head.Version == 0 || g.state.open > store.MaxDirectRows || g.settings.NewReplays {
		return nil
	}

	d.state = g.state
	d.tx = g.newTx()
	d.tx.lock.Locked = new(g.settings)
	d.write = store.Direct{Lock: &d.tx.lock, Generation: g.generation, Token: g.head.Token}
	d.write.Cached = slices.Collect(maps.Keys(g.state.rows))
	return d.tx.newRules(nil)
}

// planAcks relies on rows never being updated: one that still exists holds the messages and the lease that are cached.
func (d *directRound) planAcks(r *rules) bool {
	if len(d.acks) == 0 {
		return true
	}
	if r.jobs.History {
		return false
	}

	d.completed = map[*message]struct{}{}
	rows := map[*row]struct{}{}
	for _, request := range d.acks {
		messages := request.completes(r)
		if len(messages) == 0 {
			return false
		}

		for _, m := range messages {
			if _, twice := d.completed[m]; twice || m.replayed || m.cancelled {
				return false
			}
			d.completed[m] = struct{}{}
			rows[m.row] = struct{}{}
		}
	}

	d.write.Ack = &store.DirectAck{Token: rand.Int64()}
	for edited := range rows {
		rest := edited.stored
		rest.Members, rest.Hashes = 0, nil
		for _, m := range edited.messages {
			if _, completed := d.completed[m]; !completed {
				addMember(&rest, m)
			}
		}
		d.write.Ack.Rows = append(d.write.Ack.Rows, rest)
	}
	return true
}

// completedByAcks returns the acks' messages, or nil unless each ack completes one that its lease holds.
func (r *rules) completedByAcks(acks []Ack) []*message {
	if slices.ContainsFunc(acks, func(a Ack) bool { return a.Verdict != Completed || a.Lease == uuid.Nil }) {
		return nil
	}

	results := make([]Acked, len(acks))
	targets := make([]*message, len(acks))
	r.findByID(acks, targets, results)
	for i := range acks {
		ack := &acks[i]
		if ack.Offset >= 0 {
			targets[i] = r.find(ack.Partition, ack.Offset)
		}
		if results[i].Outcome != Applied || ack.outcomeFor(targets[i]) != Applied {
			return nil
		}
	}
	return targets
}

// completedByChanges is completedByAcks for changes.
func (r *rules) completedByChanges(changes []Change) []*message {
	targets := make([]*message, len(changes))
	for i, change := range changes {
		m := r.find(change.Partition, change.Offset)
		if !change.Settle || m == nil || !m.leased || m.lease != change.Lease {
			return nil
		}
		targets[i] = m
	}
	return targets
}

// planClaims gives everything in the feed to the first claim whose consumer still waits.
func (d *directRound) planClaims(r *rules) bool {
	if len(d.claims) == 0 {
		return true
	}

	g := d.tx.group
	feeds := collectFeeds(d.claims)
	refused := slices.ContainsFunc(d.claims, func(request *request) bool { return g.refusal(request.claim) != nil })
	if refused || len(feeds) > 1 || len(feeds[0].stalled) > 0 || r.hasReady() {
		return false
	}
	if feeds[0].order.Len() == 0 {
		return true
	}

	first := slices.IndexFunc(d.claims, func(request *request) bool { return !request.claim.abandoned() })
	if first < 0 {
		return false
	}
	d.taker = d.claims[first]
	d.records = g.appendedRecords(feeds[0], min(d.taker.claim.Batch, MaxDirectClaim))
	d.write.Claim = r.claimAll(d.taker.claim, d.records)
	return d.write.Claim != nil
}

// appendedRecords returns the feed's messages by partition and offset. It returns nil if there are more than limit, or
// unless this broker has appended all of them and still has them cached.
func (g *Group) appendedRecords(feed *Feed, limit int) []*Record {
	var records []*Record
	for element := feed.order.Front(); element != nil; element = element.Next() {
		p := element.Value.(*unreadPartition)
		if p.appended.empty() || int64(len(records))+p.appended.End-p.appended.First > int64(limit) {
			return nil
		}

		for offset := p.appended.First; offset < p.appended.End; offset++ {
			record := g.recordAt(g.engine.config.Segments.Holding(p.id, offset), p.id, offset)
			if record == nil {
				return nil
			}
			records = append(records, record)
		}
	}

	slices.SortStableFunc(records, func(a, b *Record) int { return cmp.Compare(a.Partition, b.Partition) })
	return records
}

// recordAt returns nil if entry is nil, or if the record has been removed or cannot be read.
func (g *Group) recordAt(entry *tail.Entry, partitionID, offset int64) *Record {
	if entry == nil || entry.Segment.Removed(int(offset-entry.Base)) {
		return nil
	}

	content, err := g.engine.config.Content(entry, partitionID, offset)
	if err != nil {
		return nil // an ordinary round reports it
	}
	return newRecord(partitionID, offset, content)
}

// claimAll returns the write that leases the records, or nil if the claim would do anything else with one of them.
func (r *rules) claimAll(claim *Claim, records []*Record) *store.DirectClaim {
	write := &store.DirectClaim{
		Token: rand.Int64(), Lease: claim.Lease, LeaseTime: claim.leaseTime(r.policy),
		MaxLeased: r.lowestLeaseLimit(), Keyed: r.keyed,
	}
	heldBack := r.paused || r.policy.Paused || r.rate.rate > 0 || r.policy.Delay > 0 || r.policy.Quiet > 0
	if heldBack || len(records) == 0 || claim.AutoAck || claim.Partition != 0 || write.LeaseTime < time.Second {
		return nil
	}

	if r.nearMaxOpen(store.MaxDirectRows*rowSpan + MaxDirectClaim) {
		return nil // the database counts only rows
	}

	bytes := 0
	partitions := map[int64]struct{}{}
	for i, record := range records {
		sharesKey := func(other *Record) bool { return other.Partition == record.Partition && other.key == record.key }
		if r.keyed && record.key != 0 && slices.ContainsFunc(records[:i], sharesKey) {
			return nil
		}
		if !r.filter.Match(record.Metadata, record.Payload) {
			return nil
		}

		bytes += record.size()
		partitions[record.Partition] = struct{}{}
		place := store.Place{Partition: record.Partition, Offset: record.Offset}
		write.Messages = append(write.Messages, store.NewMessage{Place: place, Key: record.key, ID: record.id})
	}

	if bytes > claim.MaxBytes || claim.Partitions > 0 && len(partitions) > claim.Partitions {
		return nil
	}
	return write
}
