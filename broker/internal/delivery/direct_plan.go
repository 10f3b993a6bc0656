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

// completion is a leased message that an ack completes.
type completion struct {
	*message
	// result is empty unless it goes into the history.
	result string
}

// suitsDirect reports whether the request is of a kind that a direct round can serve.
func (r *request) suitsDirect() bool {
	return r.completes != nil || r.claim != nil && r.claim.Partition == 0 && r.claim.Batch > 0
}

// newDirectRound takes requests that all suit it.
func newDirectRound(requests []*request) *directRound {
	d := &directRound{}
	for _, r := range requests {
		if r.claim != nil {
			d.claims = append(d.claims, r)
		} else {
			d.acks = append(d.acks, r)
		}
	}
	return d
}

// planDirect returns nil unless a direct round can serve all requests. Otherwise they may as well share an ordinary
// one. hasLooked says that a look has just brought the state and the feed up to date.
func (g *Group) planDirect(requests []*request, hasLooked bool) *directRound {
	d := newDirectRound(requests)
	if !hasLooked && slices.ContainsFunc(d.claims, func(r *request) bool { return !r.claim.OnlyAppended }) {
		return nil
	}

	g.stateMu.Lock()
	defer g.stateMu.Unlock()

	r := d.begin(g)
	if r == nil || !d.planAcks(r) || !d.planClaims(r) || hasLooked && d.isBlocked(r) {
		return nil
	}
	return d
}

// begin returns rules to plan with, or nil if the group needs an ordinary round. It is called with stateMu held.
func (d *directRound) begin(g *Group) *rules {
	if g.state == nil || g.state.open > store.MaxDirectRows || g.settings.NewReplays {
		return nil
	}
	if g.lacksRouting() || g.safeForm() != g.form() {
		return nil
	}
	if policy, version := g.engine.config.NewerPolicy(g.GroupRef, g.queueVersion); policy != nil {
		g.policy, g.queueVersion = *policy, version
	}

	d.state = g.state
	d.tx = g.newTx()
	d.tx.lock.Locked = new(g.settings)
	d.write = store.Direct{Lock: &d.tx.lock, Generation: g.generation, Token: g.head.Token}
	d.write.Cached = slices.Collect(maps.Keys(g.state.rows))
	d.planned = d.tx.newRules(nil)
	d.planned.now = g.view.Load().now()
	return d.planned
}

// planAcks relies on rows never being updated: one that still exists holds the messages and the lease that are cached.
func (d *directRound) planAcks(r *rules) bool {
	if len(d.acks) == 0 {
		return true
	}

	d.completed = map[*message]struct{}{}
	rows := map[*row]struct{}{}
	for _, request := range d.acks {
		completions := request.completes(r)
		if len(completions) == 0 {
			return false
		}

		for _, c := range completions {
			if _, twice := d.completed[c.message]; twice || c.replayed || c.cancelled {
				return false
			}
			d.completed[c.message] = struct{}{}
			rows[c.row] = struct{}{}
			r.recordCompletion(c.message, c.result)
		}
	}

	history, trimmed := r.history.rows()
	if len(trimmed) > 0 || d.tx.lacksColumns() || d.tx.group.sealHistory(history) != nil {
		return false
	}

	d.write.Ack = &store.DirectAck{Token: rand.Int64(), History: history}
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
func (r *rules) completedByAcks(acks []Ack) []completion {
	isOther := func(a Ack) bool { return a.Verdict != Completed || a.Lease == uuid.Nil || a.Buried && r.jobs.History }
	if slices.ContainsFunc(acks, isOther) {
		return nil
	}

	results := make([]Acked, len(acks))
	targets := make([]*message, len(acks))
	r.findByID(acks, targets, results)

	completions := make([]completion, len(acks))
	for i := range acks {
		ack := &acks[i]
		if ack.Offset >= 0 {
			targets[i] = r.find(ack.Partition, ack.Offset)
		}
		result := r.resultOf(ack)
		if results[i].Outcome != Applied || ack.outcomeFor(targets[i]) != Applied || r.policy.LacksKey && result != "" {
			return nil
		}
		completions[i] = completion{message: targets[i], result: result}
	}
	return completions
}

// completedByChanges is completedByAcks for changes.
func (r *rules) completedByChanges(changes []Change) []completion {
	completions := make([]completion, len(changes))
	for i, change := range changes {
		m := r.find(change.Partition, change.Offset)
		if !change.Settle || m == nil || !m.leased || m.lease != change.Lease {
			return nil
		}
		completions[i].message = m
	}
	return completions
}

// suitsClaims reports whether the claims can get nothing but the unread messages of one feed, also after the acks.
func (d *directRound) suitsClaims(r *rules) bool {
	feed := d.claims[0].claim.Feed
	for _, request := range d.claims {
		if request.claim.Feed != feed || d.tx.group.refusal(request.claim) != nil || r.hasReady(request.claim) {
			return false
		}
	}
	for m := range d.completed {
		if d.staysBusy(m.chain) || r.ruleOf(m.route.Task).waitsForLeases {
			return false
		}
	}
	return len(feed.stalled) == 0 && r.unclassifiedLeases == 0
}

// staysBusy reports whether a key has an open message that the acks do not complete.
func (d *directRound) staysBusy(chain *keyChain) bool {
	if chain == nil {
		return false
	}
	for element := chain.messages.Front(); element != nil; element = element.Next() {
		if _, completed := d.completed[messageOf(element)]; !completed {
			return true
		}
	}
	return false
}

// isBlocked reports whether the state shows that the claim would exceed a limit, or that one of its records must wait
// behind another message. That counts only if the state is up to date.
func (d *directRound) isBlocked(r *rules) bool {
	if d.write.Claim == nil {
		return false
	}

	waits := func(record *Record) bool {
		p := r.partitions[record.Partition]
		return p != nil && p.byOffset[record.Offset] == nil && d.staysBusy(p.chains[record.key])
	}
	return slices.ContainsFunc(d.records, waits) || r.leased+len(d.records) > d.write.Claim.MaxLeased+len(d.completed)
}

// planClaims gives everything that the claims would read to the first that can take it, and whose consumer still waits.
func (d *directRound) planClaims(r *rules) bool {
	if len(d.claims) == 0 {
		return true
	}
	if !d.suitsClaims(r) {
		return false
	}

	feed := d.claims[0].claim.Feed
	d.leavesLimited = r.leavesLimited(feed)
	partitions := feed.first(MaxDirectClaim+1, r.readsForAny(d.claims))
	if len(partitions) == 0 {
		return true
	}

	d.records = d.tx.group.appendedRecords(partitions, MaxDirectClaim)
	first := slices.IndexFunc(d.claims, func(request *request) bool {
		return !request.claim.abandoned() && r.takesAll(request.claim, d.records)
	})
	if first < 0 || len(d.records) > d.claims[first].claim.Batch {
		return false
	}
	d.taker = d.claims[first]
	d.write.Claim = r.claimAll(d.taker.claim, d.records)
	return d.write.Claim != nil
}

// takesAll reports whether the records' tasks may go to the claim, and have no limit. The database checks none.
func (r *rules) takesAll(claim *Claim, records []*Record) bool {
	for _, record := range records {
		task := r.routeOf(record).Task
		if !r.offers(claim, task) || r.ruleOf(task).isLimited() {
			return false
		}
	}
	return true
}

// appendedRecords returns the messages of the feed's partitions by partition and offset. It returns nil if there are
// more than limit, or unless the offsets of all are known, and each is cached or announced.
func (g *Group) appendedRecords(partitions []*unreadPartition, limit int) []*Record {
	var records []*Record
	for _, p := range partitions {
		if p.appended.empty() || int64(len(records))+p.appended.End-p.appended.First > int64(limit) {
			return nil
		}

		for offset := p.appended.First; offset < p.appended.End; offset++ {
			record := g.recordAt(g.engine.config.Segments.Holding(p.id, offset), p.id, offset)
			if record == nil {
				record = g.announcedRecord(p)
			}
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

// isPlain reports whether the claim would simply lease new messages.
func (r *rules) isPlain(claim *Claim) bool {
	heldBack := r.paused || r.policy.Paused || r.rate.rate > 0 || r.policy.Delay > 0 || r.policy.Quiet > 0
	return !heldBack && !claim.AutoAck && claim.Partition == 0 && claim.leaseTime(r.policy) >= time.Second
}

// claimAll returns the write that leases the records, or nil if the claim would do anything else with one of them.
func (r *rules) claimAll(claim *Claim, records []*Record) *store.DirectClaim {
	write := &store.DirectClaim{
		Token: rand.Int64(), Lease: claim.Lease, LeaseTime: claim.leaseTime(r.policy),
		MaxLeased: r.lowestLeaseLimit(), Keyed: r.keyed,
	}
	if len(records) == 0 || !r.isPlain(claim) || !r.takesAll(claim, records) {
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
		message := store.NewMessage{Place: place, Key: record.key, ID: record.id, SegmentTime: record.segmentTime()}
		message.Task = record.route.Task
		write.Messages = append(write.Messages, message)
	}

	if bytes > claim.MaxBytes || claim.Partitions > 0 && len(partitions) > claim.Partitions {
		return nil
	}
	return write
}
