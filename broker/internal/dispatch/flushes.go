package dispatch

import (
	"math"
	"slices"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/dispatch/readyset"
	"waggle/broker/internal/tail"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// flushes implements commit.Dispatcher, whose comments describe the methods. Every commit.Claim is a *partitionClaim.
type flushes struct{ d *Dispatcher }

func (f flushes) Appended(q *catalog.Queue, p *catalog.Partition, first, newest int64, claimed []int64) []int64 {
	d := f.d
	d.logs.Hint(&q.Tenant, q.Name, p.Name)
	d.mu.Lock()
	defer d.unlock()

	offsets := delivery.Span{First: first, End: newest + 1}
	for _, s := range d.setsOf(q.History, q.ID) {
		if s.mode.appended(p, offsets, slices.Contains(claimed, s.key.group)) {
			claimed = append(claimed, s.key.group)
		}
		s.dispatch()
	}

	n := &d.newQueues
	if !n.missing.IsEmpty() {
		n.missing.Appeared(q.QueueKey)
	}
	if len(n.discoveries) > 0 && q.ID > n.newest {
		n.newest = q.ID
		d.pollSoon()
	}
	return claimed
}

func (f flushes) NewestOffset(p *catalog.Partition, maxAge time.Duration) int64 {
	d := f.d
	d.mu.Lock()
	defer d.unlock()
	sets := d.setsOf(p.History, p.QueueID)
	if len(sets) == 0 || time.Since(d.poller.Status().PolledAt) > maxAge {
		return -1
	}
	if e := sets[0].partitions.Find(p.ID); e != nil {
		return e.Newest()
	}
	return -1
}

// ClaimsForAppend serves at most one pop of each group.
func (f flushes) ClaimsForAppend(q *catalog.Queue, p *catalog.Partition, records int) (claims []commit.Claim) {
	d := f.d
	d.mu.Lock()
	defer d.unlock()
	if d.waiting == 0 || d.isFull() {
		return nil
	}

	for _, s := range d.setsOf(q.History, q.ID) {
		if m, hasPartitionDelivery := s.mode.(*partitionMode); hasPartitionDelivery {
			if q.Version > s.queue.Version { // as after the first key; the database would refuse the claim
				s.reconfigure(q)
			}
			if claim := m.claimWithAppend(p, records); claim != nil {
				claims = append(claims, claim)
			}
		}
	}
	return claims
}

func (m *partitionMode) claimWithAppend(p *catalog.Partition, records int) *partitionClaim {
	e := m.set.partitions.Entry(p)
	if e.State() != readyset.Idle && !e.IsOffered() {
		return nil
	}
	c := m.nextCallFor(p, records)
	if c == nil {
		return nil
	}

	m.steer(c)
	claim := m.newClaim(c, []*readyset.Entry{e}, nil)

	// What the flush appends will be cached by the time of its response.
	row := &claim.rows[0]
	row.CachedTo = math.MaxInt64
	if row.NewestOnly && row.Delay == 0 {
		row.CachedFrom = 0
	} else if row.CachedFrom == math.MaxInt64 && e.Next() >= 0 {
		row.CachedFrom = e.Next()
	}
	return claim
}

// ClaimsForAcks serves only pops that take a single partition.
func (f flushes) ClaimsForAcks(acks []*commit.Ack, limit int) (claims []commit.Claim) {
	if len(acks) == 0 {
		return nil
	}

	d := f.d
	d.mu.Lock()
	defer d.unlock()
	for _, ack := range acks {
		ack.PassedOn = false // it may come for the second time
		s := d.sets.byKey[setKey{ack.Partition.QueueID, ack.GroupID}]
		if !ack.EndsLease || s == nil || d.waiting == 0 || d.isFull() || len(claims) == limit {
			continue
		}
		if m, hasPartitionDelivery := s.mode.(*partitionMode); hasPartitionDelivery {
			if claim := m.claimAfterAck(ack); claim != nil {
				claims = append(claims, claim)
				ack.PassedOn = true
			}
		}
	}
	return claims
}

func (m *partitionMode) claimAfterAck(ack *commit.Ack) *partitionClaim {
	e := m.set.partitions.Find(ack.Partition.ID)
	if e == nil || !e.IsHeldBy(ack.Row.Lease) || e.Newest() < e.Next() || !m.isPlain() {
		return nil
	}
	c := m.nextCallFor(ack.Partition, int(e.Newest()-e.Next()+1))
	if c == nil || m.usesAutopilot(c) || m.width(c) != 1 {
		return nil
	}

	// The pushes in the flush must not wait for a read of the log.
	from, to := m.d.partitions.segments.Run(ack.Partition.ID, e.Next(), c.batch())
	if from > e.Next() || to < min(e.Newest()+1, e.Next()+int64(c.batch())) {
		return nil
	}
	return m.newClaim(c, []*readyset.Entry{e}, nil)
}

// nextCallFor returns the call that would be the first to get that many new messages of the partition, or nil.
func (m *partitionMode) nextCallFor(p *catalog.Partition, messages int) *Call {
	if m.isPaused() || m.limit().RatePerSecond > 0 {
		return nil
	}
	for _, line := range []string{p.Name, anyPartition} {
		if line == anyPartition && m.set.awaitsFirstPage() {
			break
		}
		for c := range m.set.waiters.in(line) {
			if !c.phase.hasClaim() && !m.waitsToFill(c, messages) {
				return c
			}
		}
	}
	return nil
}

func (f flushes) DropAbandoned(claims []commit.Claim) []commit.Claim {
	if len(claims) == 0 {
		return claims
	}

	var withdrawn []*partitionClaim
	f.d.mu.Lock()
	claims = slices.DeleteFunc(claims, func(queued commit.Claim) bool {
		claim := queued.(*partitionClaim)
		switch {
		case claim.Set.isDropped: // its call has finished, or is leaving
			claim.Call.apply(claimEnded)
		case claim.Abandoned():
			withdrawn = append(withdrawn, claim)
		default:
			return false
		}
		return true
	})
	f.d.unlock()

	for _, claim := range withdrawn {
		claim.failed(contract.ErrTimeout)
	}
	return claims
}

func (f flushes) ClaimAnswered(claim commit.Claim, results []pg.Claiming) {
	claim.(*partitionClaim).answered(results)
}

func (f flushes) ClaimFailed(claim commit.Claim, err error) { claim.(*partitionClaim).failed(err) }

func (f flushes) ReleaseLost(claims []commit.Claim) {
	leased := map[int64][]pg.Claim{}
	entries := map[int64][]*readyset.Entry{}
	for _, lost := range claims {
		claim := lost.(*partitionClaim)
		if claim.Leased {
			leased[claim.Queue.ID] = append(leased[claim.Queue.ID], claim.rows...)
		}
		entries[claim.Queue.ID] = append(entries[claim.Queue.ID], claim.entries...)
	}

	for queue, rows := range leased {
		f.d.giveBack.Unconfirmed(queue, rows, func() {
			for _, e := range entries[queue] { // the next claim may have met the lease already
				f.d.wakes.wake(e.Partition(), pushed{})
			}
		})
	}
}

func (f flushes) MayAttachClaims(q *catalog.Queue) bool {
	f.d.mu.Lock()
	defer f.d.unlock()
	return slices.ContainsFunc(f.d.setsOf(q.History, q.ID), func(s *ReadySet) bool {
		m, hasMessageDelivery := s.mode.(*messageMode)
		return hasMessageDelivery && !m.reservations.isBehind
	})
}

func (f flushes) AttachClaims(
	q *catalog.Queue, p *catalog.Partition, appended *tail.Entry, limit int,
) (attached []commit.AttachedClaim) {
	for _, claim := range f.claimsToAttach(q, firstTask(p, appended), limit) {
		statement := claim.group.Attach(&claim.request, p.ID, appended)
		if statement == nil {
			claim.missed()
		} else {
			attached = append(attached, &attachedClaim{AttachedClaim: statement, claim: claim})
		}
	}
	return attached
}

// firstTask returns the task of a segment's first message, or nothing.
func firstTask(p *catalog.Partition, appended *tail.Entry) string {
	m, err := contract.MessageAt(appended.Segment, 0, appended.CreatedAt, appended.Base, p.ID)
	if err != nil {
		return ""
	}
	return taskinfo.TaskOf(m.Metadata.Headers())
}

// claimsToAttach makes a claim for each of up to limit groups of the queue.
func (f flushes) claimsToAttach(q *catalog.Queue, task string, limit int) (claims []*messageClaim) {
	d := f.d
	d.mu.Lock()
	defer d.unlock()
	for _, s := range d.setsOf(q.History, q.ID) {
		m, hasMessageDelivery := s.mode.(*messageMode)
		if !hasMessageDelivery || len(claims) >= limit || d.isFull() {
			continue
		}
		if c := m.nextCallForAppend(task); c != nil {
			claims = append(claims, m.newClaim(c, nil))
		}
	}
	return claims
}
