package dispatch

import (
	"cmp"
	"container/list"
	"errors"
	"math"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/tail"
	"waggle/broker/wireid"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

const (
	// maxCandidates bounds the partitions that one claim tries.
	maxCandidates = commit.MaxSharedClaim
	// mostCandidates bounds them when the call has room for more, or when only empty ones were met before; fewEmpty is
	// how many claims in a row may do so before more are tried at once.
	mostCandidates = 1024
	fewEmpty       = 2
)

// dispatch gives the set's ready entries to its parked pops, oldest first. It returns the jobs, to be sent once mu is
// released.
func (d *Dispatcher) dispatch(s *ReadySet) []*Claim {
	if s.messages != nil {
		return d.dispatchMessages(s)
	}
	if s.replays.news {
		d.offerReplays(s)
	}
	if s.gone || s.paused() || d.full() || s.ready.Len()+s.suspects.Len() == 0 {
		return nil
	}
	jobs := d.dispatchPinned(s)
	if s.isFresh() {
		return jobs
	}
	for el := s.parked.Front(); el != nil && s.ready.Len()+s.suspects.Len() > 0; el = el.Next() {
		c := el.Value.(*Call)
		if c.isDoneWithAll(s.ready) && c.isDoneWithAll(s.suspects) {
			continue
		}
		if !c.claiming && !d.onHold(s, c, 0) {
			if !d.admit(s, c) {
				break
			}
			if job := d.candidates(s, c); job != nil {
				jobs = append(jobs, job)
			}
		}
	}
	return jobs
}

// serveAndUnlock dispatches, and ends the hold on mu that its caller has.
func (d *Dispatcher) serveAndUnlock(s *ReadySet) {
	jobs := d.dispatch(s)
	d.mu.Unlock()
	d.send(jobs)
}

// dispatchPinned serves pops of single partitions first: nobody else can serve them.
func (d *Dispatcher) dispatchPinned(s *ReadySet) []*Claim {
	var jobs []*Claim
	for e := range s.due {
		l := s.pinned[e.partition.Name]
		if l == nil || e.state != ready && e.state != suspect {
			delete(s.due, e)
			continue
		}
		for at := l.Front(); at != nil; at = at.Next() {
			if c := at.Value.(*Call); !c.claiming && !c.isDoneWith(e) {
				if !d.admit(s, c) {
					return jobs
				}
				jobs = append(jobs, d.job(s, c, []*readyEntry{e}, nil))
				delete(s.due, e)
				break
			}
		}
	}
	return jobs
}

// onHold lets an under-full pop of a queue wait for more, up to the queue's minPopWaitTime. added are records that
// are just being written.
func (d *Dispatcher) onHold(s *ReadySet, c *Call, added int) bool {
	wait := time.Duration(s.queue.Options.MinPopWaitTime) * time.Millisecond
	if wait <= 0 || !c.req.Wait || c.req.Batch <= 1 || c.req.Discovery || c.req.Pinned || c.holdOver {
		return false
	}
	if s.ready.Len() == 0 && added == 0 || s.fills(c.req.Batch, c.wants(s), int64(added)) {
		return false
	}
	if c.held.IsZero() {
		c.held = time.Now()
		d.metrics.fillWaits.Add(1)
		time.AfterFunc(wait, func() {
			d.mu.Lock()
			c.holdOver = true
			d.serveAndUnlock(s)
		})
	}
	return true
}

// wants is how many partitions of the set one claim tries for the call, unless it has reason to try more: each gives a
// message at least.
func (c *Call) wants(s *ReadySet) int {
	n := c.partitions(s)
	if n == 0 {
		n = mostCandidates
	}
	return min(n, c.batch(), mostCandidates)
}

// candidates takes entries for the call: surely ready ones first, else many suspects at once.
func (d *Dispatcher) candidates(s *ReadySet, c *Call) *Claim {
	d.steer(s, c)
	source, want := s.ready, c.wants(s)
	if c.isDoneWithAll(source) {
		source, want = s.suspects, max(want, maxCandidates)
	}
	switch {
	case c.empties > fewEmpty:
		// After a look that found many partitions written, or a rebuilt set, most that seem ready may be consumed
		// already: one after the other they would keep the call for longer than its client waits.
		want = min(want<<min(c.empties-fewEmpty, 10), mostCandidates)
	case want > maxCandidates: // those that it tries and has no room for are kept from others for nothing
		want = max(s.filling(c.batch(), want), maxCandidates)
	}
	entries := make([]*readyEntry, 0, min(want, source.Len()))
	for el := source.Front(); el != nil && len(entries) < want; el = el.Next() {
		entries = append(entries, el.Value.(*readyEntry))
	}
	if len(entries) == 0 {
		return nil
	}
	if source == s.ready {
		if runs := d.recall(s, c, entries); len(runs) > 0 {
			d.cachedClaims += len(runs)
			return d.job(s, c, entries[:len(runs)], runs)
		}
	}
	return d.job(s, c, entries, nil)
}

const (
	// recallBytes bounds the segments that a claim recalls: a flush has hundreds of them, and for more the saving is
	// nothing.
	recallBytes = 256 << 10
	// distrust is how many claims of a set ask the database for everything after one that recalled what was consumed
	// elsewhere, or else many such entries would be tried one after the other.
	distrust = 64
	// MinPartialRecall is how many partitions a claim from the cache needs if it does not fill its batch. A few busy
	// partitions would usually have grown by the time that the claim runs.
	MinPartialRecall = 8
)

// recalled is what a claim takes of one partition, when that is all in memory.
type recalled struct {
	pg.Recalled
	segments []*tail.Entry
}

// recall finds what the call is to be given in memory, for the first of the entries. What does not fill the batch has
// to be all that there is: other brokers may have written more.
func (d *Dispatcher) recall(s *ReadySet, c *Call, entries []*readyEntry) (runs []recalled) {
	o := s.queue.Options
	if s.distrust > 0 {
		s.distrust--
		return nil
	}
	if s.group.Conflation || o.DelayedProcessing > 0 || o.WindowBuffer > 0 || c.batch() <= 1 || s.skipsRecords() {
		return nil
	}
	left := int64(c.batch())
	for i, e := range entries {
		if e.next < 0 || e.dirty || e.newest < e.unseen {
			return nil
		}
		if left -= e.newest - e.next + 1; left <= 0 {
			entries = entries[:i+1]
			break
		}
	}
	if left > 0 && len(entries) < MinPartialRecall || len(entries) > cmp.Or(c.partitions(s), len(entries)) {
		return nil
	}
	bytes := min(recallBytes, cmp.Or(c.maxBytes, recallBytes))
	for i, e := range entries {
		run := recalled{Recalled: pg.Recalled{First: e.next, Last: e.newest, End: left > 0}}
		if i == len(entries)-1 {
			run.Last += min(left, 0)
		}
		if run.segments = d.tail.Recall(e.partition.ID, run.First, run.Last, bytes); len(run.segments) == 0 {
			return nil
		}
		for _, s := range run.segments {
			run.Base, run.CreatedAt = s.Base, s.CreatedAt
			bytes -= s.Segment.Size()
		}
		runs = append(runs, run)
	}
	return runs
}

// job makes a claim of the entries for the call, of what was recalled for each if that is not nil; called with mu held.
func (d *Dispatcher) job(s *ReadySet, c *Call, entries []*readyEntry, runs []recalled) *Claim {
	c.claiming = true
	s.used = time.Now()
	if !c.held.IsZero() && !c.filled {
		c.filled = true
		d.metrics.fillNanos.Add(int64(s.used.Sub(c.held)))
	}
	j := &Claim{
		Call: c, Set: s, Queue: s.queue, NewestOnly: s.group.Conflation, Piloted: c.piloted, entries: entries,
		recalled: runs, Waited: time.Since(c.arrived),
		generation: s.group.Generation, Batch: c.batch(), Skips: s.skipsRecords(),
		claims: make([]pg.Claim, 0, len(entries)),
	}
	o := s.queue.Options
	j.Leased = !c.req.AutoAck || o.EncryptionEnabled || o.EverEncrypted || s.limit().RatePerSecond > 0 ||
		j.Skips || s.limit().Replays || o.EverTiered()
	seconds := c.req.LeaseSeconds
	if seconds <= 0 {
		seconds = o.LeaseTime
	}
	cursor := int64(0)
	if len(entries) == 1 {
		cursor = entries[0].cursor
	}
	lease, err := wireid.Lease(time.Now(), cursor)
	if err != nil {
		cursor = 0
		lease, _ = wireid.Lease(time.Now(), 0)
	}
	for i, e := range entries {
		e.become(claiming)
		e.dirty, e.asked = false, e.newest
		e.tried = time.Now()
		e.pinned = c.req.Pinned
		claim := pg.Claim{
			Partition: e.partition.ID, Group: s.group.ID, Queue: s.queue.ID, Version: s.queue.Version, Lease: lease,
			LeaseSeconds: min(max(seconds, 1), math.MaxInt32), Batch: c.batch(),
			Partitions: c.partitions(s), Delay: o.DelayedProcessing,
			Quiet: o.WindowBuffer, AutoAck: !j.Leased, LeaseRow: cursor == 0,
			NewestOnly: j.NewestOnly, MaxBytes: c.maxBytes,
		}
		s.stride.Widen(&claim)
		d.clock.ReleaseDelayed(&claim)
		switch {
		case runs != nil:
			claim.Recalled = runs[i].Recalled
		case j.NewestOnly:
			claim.CachedFrom, claim.CachedTo = d.tail.Run(e.partition.ID, -1, c.batch())
		default:
			claim.CachedFrom, claim.CachedTo = d.tail.Run(e.partition.ID, e.next, claim.Batch)
		}
		j.claims = append(j.claims, claim)
	}
	return j
}

// send gives jobs to the lane of claims; never called with mu held.
func (d *Dispatcher) send(jobs []*Claim) {
	for _, j := range jobs {
		if j.messages != nil {
			d.sendMessageClaim(j)
			continue
		}
		d.submit(j)
	}
}

// ClaimsForAppend implements commit.Dispatcher. It serves at most one pop of each group.
func (d *Dispatcher) ClaimsForAppend(q *catalog.Queue, p *catalog.Partition, records int) []commit.Claim {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.waiting == 0 || d.full() {
		return nil
	}
	var jobs []commit.Claim
	for _, s := range d.setsOf(q.History, q.ID) {
		e := s.entry(p)
		if e.state != idle && e.state != ready && e.state != suspect {
			continue
		}
		c := d.oldest(s, p, records)
		if c == nil {
			continue
		}
		d.steer(s, c)
		j := d.job(s, c, []*readyEntry{e}, nil)
		// What this very flush writes will be in memory when its answer comes.
		j.claims[0].CachedTo = math.MaxInt64
		switch claim := &j.claims[0]; {
		case claim.NewestOnly && claim.Delay == 0:
			claim.CachedFrom = 0
		case claim.CachedFrom == math.MaxInt64 && e.next >= 0:
			claim.CachedFrom = e.next
		}
		jobs = append(jobs, j)
	}
	return jobs
}

// ClaimsForAcks implements commit.Dispatcher. It serves only pops that take a single partition.
func (d *Dispatcher) ClaimsForAcks(acks []*commit.Ack, limit int) (jobs []commit.Claim) {
	if len(acks) == 0 {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, a := range acks {
		a.PassedOn = false // it may come for the second time
		s := d.sets[setKey{a.Partition.QueueID, a.GroupID}]
		if !a.EndsLease || s == nil || d.waiting == 0 || d.full() || len(jobs) == limit {
			continue
		}
		e, o := s.entries[a.Partition.ID], s.queue.Options
		if e == nil || e.state != leased || e.holder == nil || e.holder.claims[0].Lease != a.Row.Lease ||
			e.newest < e.next ||
			s.group.Conflation || o.DelayedProcessing > 0 || o.WindowBuffer > 0 || s.skipsRecords() {
			continue
		}
		c := d.oldest(s, a.Partition, int(e.newest-e.next+1))
		if c == nil || c.asksPilot(d.autopilot) || c.wants(s) != 1 {
			continue
		}
		from, to := d.tail.Run(e.partition.ID, e.next, c.batch())
		if from > e.next || to < min(e.newest+1, e.next+int64(c.batch())) {
			continue // pushes must not wait until it is read
		}
		jobs = append(jobs, d.job(s, c, []*readyEntry{e}, nil))
		a.PassedOn = true
	}
	return jobs
}

func (d *Dispatcher) oldest(s *ReadySet, p *catalog.Partition, added int) *Call {
	if s.messages != nil || s.paused() || s.limit().RatePerSecond > 0 {
		return nil
	}
	for _, l := range []*list.List{s.pinned[p.Name], s.parked} {
		if l == nil || l == s.parked && s.isFresh() {
			continue
		}
		for el := l.Front(); el != nil; el = el.Next() {
			if c := el.Value.(*Call); !c.claiming && !d.onHold(s, c, added) {
				return c
			}
		}
	}
	return nil
}

func (d *Dispatcher) readRate(s *ReadySet, gap time.Duration) {
	ctx, cancel := d.contextOf(s, d.timing.Database)
	defer cancel()
	_ = retry.Sleep(ctx, gap) // the read reports a cancellation

	began := time.Now()
	allowance, err := delivery.PeekRate(ctx, d.db, s.key.group)
	if err != nil {
		allowance.Wait = d.timing.FailureRetry
	}

	d.mu.Lock()
	if errors.Is(err, pg.ErrNoGroup) {
		d.remove(s, contract.ErrGone)
	}
	s.throttle = throttle{allowance: allowance.Messages, readAt: began, emptyUntil: time.Now().Add(allowance.Wait)}
	if allowance.Wait > 0 {
		time.AfterFunc(allowance.Wait, func() {
			d.mu.Lock()
			d.serveAndUnlock(s)
		})
	}
	d.serveAndUnlock(s)
}
