package commit

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dedup"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

// flight is what one flush carries and where its answers go.
type flight struct {
	l        *lane
	groups   []*Batch
	parts    []*part
	acks     []*Ack
	claims   []Claim
	attached []partClaim
	flush    pg.Flush
	// solo flights carry one partition that was taken aside, and wait for its lock.
	solo bool
	// apart flights carry one item of a flush that was refused: no claim shall ride with it.
	apart bool
}

func newFlight(l *lane) *flight { return &flight{l: l} }

func (f *flight) empty() bool { return len(f.groups) == 0 && len(f.acks) == 0 && len(f.claims) == 0 }

func (f *flight) nothing() bool { return len(f.parts) == 0 && len(f.acks) == 0 && len(f.claims) == 0 }

// takeAcks takes at most one ack a cursor; the rest stays in order.
func (f *flight) takeAcks(waiting []*Ack) []*Ack {
	if len(waiting) == 0 {
		return waiting
	}
	seen := make(map[int64]struct{}, len(waiting))
	left := waiting[:0]
	for _, j := range waiting {
		_, taken := seen[j.Row.Cursor]
		if taken || len(f.acks) == flushAcks {
			left = append(left, j)
			continue
		}
		seen[j.Row.Cursor] = struct{}{}
		f.acks = append(f.acks, j)
	}
	clear(waiting[len(left):])
	return left
}

// prepare turns groups into segments. Partitions whose ids must first be
// looked up leave the flight.
func (f *flight) prepare() {
	f.flush.History = f.l.svc.db.CurrentHistory()
	f.claims = f.l.svc.dispatcher.DropAbandoned(f.claims)
	f.placeMoved()
	f.l.hear()
	var lookups []*lookup
	var settled []*part
	for _, p := range partsOf(f.groups) {
		if need := p.needs(f.l); need != nil {
			f.l.suspend(p.partition)
			lookups = append(lookups, need)
			continue
		}
		stateOf(p.partition).fresh = false
		p.answerChecks(f.l)
		p.dropMisrouted()
		p.refuseIfFull(f.l)
		p.checkProducers()
		if len(p.groups) == 0 {
			continue
		}
		if !p.build(f.l) {
			f.l.suspend(p.partition)
			settled = append(settled, p)
			continue
		}
		f.parts = append(f.parts, p)
	}
	if len(settled) > 0 {
		f.l.svc.tasks.Go(func() { f.l.confirm(settled) })
	}
	if len(lookups) > 0 {
		f.l.svc.tasks.Go(func() { f.l.lookUp(lookups) })
	}
}

// partsOf sorts groups into one part for each partition.
func partsOf(groups []*Batch) []*part {
	// By row id: the catalog may have made a second object for a partition that it had forgotten.
	byPartition := make(map[int64]*part, len(groups))
	var parts []*part
	for _, g := range groups {
		p := byPartition[g.partition.ID]
		if p == nil {
			p = &part{partition: g.partition}
			byPartition[g.partition.ID] = p
			parts = append(parts, p)
		}
		p.add(g)
	}
	return parts
}

// placeMoved sends away groups that have waited since the database had another history, to find their queues and
// partitions again: the ids of the rows that they know may be those of others now.
func (f *flight) placeMoved() {
	var moved []*Batch
	f.groups = slices.DeleteFunc(f.groups, func(g *Batch) bool {
		if g.queue.History == f.flush.History && g.partition.History == f.flush.History {
			return false
		}
		stateOf(g.partition).fresh = false // the window that was made for the group may go
		moved = append(moved, g)
		return true
	})
	if len(moved) == 0 {
		return
	}
	f.l.svc.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(f.l.svc.tasks.Context(), f.l.svc.timing.Database)
		defer cancel()
		f.l.svc.placeAllAgain(ctx, moved)
	})
}

// assemble writes the statement's rows, and asks for claims that can ride along.
func (f *flight) assemble() {
	f.parts = slices.DeleteFunc(f.parts, func(p *part) bool { return f.forgotten(p) || !f.seal(p) })
	for _, p := range f.parts {
		p.claimed = nil
		for i, b := range p.builders {
			row := pg.Append{
				Partition: p.partition.ID, Queue: p.queue.ID, Version: p.queue.Version, Format: p.queue.Format,
				Known: p.known, Count: b.Len(), Size: b.Size(), IDs: b.IDs(), Body: p.body(i),
				Producers: p.producers.of(i), ProducersKnown: p.producers.known,
				MaxTimestamp: b.MaxTimestamp(p.queue.Format),
			}
			if p.upload != nil && objectref.Is(row.Body) {
				row.ObjectID = p.upload.object.ID
				row.ObjectName = p.upload.object.Name
			}
			f.flush.Appends = append(f.flush.Appends, row)
		}
		if !f.apart {
			f.claims = append(f.claims, f.l.svc.dispatcher.ClaimsForAppend(p.queue, p.partition, p.count())...)
		}
	}
	if !f.apart {
		f.claims = append(f.claims, f.l.svc.dispatcher.ClaimsForAcks(f.acks, flushClaims)...)
	}
	if !f.apart && f.mayAttachClaims() {
		f.flush.BeforeCommit = f.attachClaims
	}
	durable := len(f.parts) > 0 || len(f.acks) > 0
	for _, j := range f.acks {
		f.flush.Acks = append(f.flush.Acks, j.Row)
	}
	for i, j := range f.claims {
		for _, c := range j.Rows() {
			c.Pop = i
			f.flush.Claims = append(f.flush.Claims, c)
			durable = durable || c.AutoAck
		}
	}
	f.flush.Relaxed = !durable
	f.flush.Wait = f.solo
	switch {
	case f.l.clashing.Load() > 0: // Shared would send everything twice
		f.flush.Company = pg.Unsure
	case f.solo || f.l.shared.Load() > 0 || f.expectsCompany():
		f.flush.Company = pg.Shared
	default:
		f.flush.Company = pg.Alone
	}
}

// expectsCompany reports whether the flush should not risk being repeated because of what other brokers have appended.
func (f *flight) expectsCompany() bool {
	if f.flush.BeforeCommit != nil && len(f.flush.Appends) == 1 {
		return true // it costs nothing, because the commit waits for the append in any case
	}
	return slices.ContainsFunc(f.parts, func(p *part) bool { return p.isNewHere })
}

// seal encrypts a part if its queue requires that. It reports false if that has failed the part's pushes.
func (f *flight) seal(p *part) bool {
	if !p.queue.Options.EncryptionEnabled || p.upload != nil || p.seal(f.l) {
		return true
	}
	if f.solo {
		f.l.resume(p.partition, nil, nil)
	}
	return false
}

// forgotten puts back a part whose window became worthless after its ids were compared with it: the database would take
// it for one that is not to be compared at all.
func (f *flight) forgotten(p *part) bool {
	if !p.dedups() || !p.hasIDs() || p.known >= 0 && f.l.windowOf(p.partition) != nil {
		return false
	}
	if f.solo {
		f.l.resume(p.partition, p.groups, nil)
	} else {
		f.l.again(p.groups)
	}
	return true
}

// answer hands out what the database said.
func (f *flight) answer(result *pg.Flushed) {
	f.noteClaimed(result.Claimings)
	f.answerAppends(result.Appendings)
	if result.Recovered {
		f.l.svc.dispatcher.ReleaseLost(f.claims)
		for _, j := range f.acks {
			j.answer(nil, contract.ErrResponseLost)
		}
		for _, j := range f.claims {
			f.l.svc.dispatcher.ClaimFailed(j, contract.ErrResponseLost)
		}
		return
	}
	byCursor := make(map[int64]*pg.Acking, len(result.Ackings))
	for i := range result.Ackings {
		byCursor[result.Ackings[i].Cursor] = &result.Ackings[i]
	}
	for _, j := range f.acks {
		a := byCursor[j.Row.Cursor]
		if a == nil && j.skip() {
			f.l.ack(j)
			continue
		}
		j.answer(a, nil)
	}
	at := 0
	for _, j := range f.claims {
		n := len(j.Rows())
		f.l.svc.dispatcher.ClaimAnswered(j, result.Claimings[at:at+n])
		at += n
	}
}

// noteClaimed tells the parts for which groups the flush has left nothing.
func (f *flight) noteClaimed(answers []pg.Claiming) {
	if len(f.parts) == 0 {
		return
	}

	claimed := map[int64][]int64{}
	for i := range answers {
		claim, answer := &f.flush.Claims[i], &answers[i]
		if answer.Outcome == pg.Claimed && answer.Last == answer.Newest {
			claimed[claim.Partition] = append(claimed[claim.Partition], claim.Group)
		}
	}
	for _, p := range f.parts {
		p.claimed = append(p.claimed, claimed[p.partition.ID]...)
	}
}

func (f *flight) answerAppends(answers []pg.Appending) {
	if len(f.parts) == 0 {
		return
	}
	byPartition := make(map[int64]*pg.Appending, len(answers))
	for i := range answers {
		byPartition[answers[i].Partition] = &answers[i]
	}
	var again []*Batch
	var moved []*part
	f.noteCompany(answers)
	for _, p := range f.parts {
		a := byPartition[p.partition.ID]
		if a == nil {
			a = &pg.Appending{Outcome: pg.Gone}
		}
		if a.Outcome == pg.Skipped && a.Producers != nil && a.Producers.Conflict {
			f.l.svc.metrics.appended(pg.Clash)
			again = append(again, p.conflicted()...)
			continue
		}
		f.l.svc.metrics.appended(a.Outcome)
		if a.Outcome == pg.Skipped && a.ObjectRefused {
			p.upload.isVoid.Store(true)
			again = append(again, p.groups...)
			continue
		}
		switch a.Outcome {
		case pg.Appended:
			f.learn(p, a)
			p.stored(f.l, a, f.flush.History)
		case pg.Clash:
			f.learn(p, a)
			again = append(again, p.groups...)
		case pg.Skipped:
			// A broker that thought itself alone does not know that it was a lock.
			if !f.solo && f.flush.Company != pg.Alone && p.skippedTooOften(f.l.svc.timing) {
				f.sendAlone(p)
				continue
			}
			again = append(again, p.groups...)
		case pg.Gone, pg.Stale:
			p.gone = a.Outcome == pg.Gone
			moved = append(moved, p)
			if !f.solo {
				f.l.suspend(p.partition)
			}
			continue
		}
	}
	f.returned(again, moved)
}

// noteCompany keeps in mind whether others append to the same partitions, and whether the same ids.
func (f *flight) noteCompany(answers []pg.Appending) {
	note := func(countdown *atomic.Int32, met func(a pg.Appending) bool) {
		if slices.ContainsFunc(answers, met) {
			countdown.Store(companyStays)
		} else if left := countdown.Load(); left > 0 {
			countdown.Store(left - 1)
		}
	}
	note(&f.l.shared, func(a pg.Appending) bool { return len(a.Missed) > 0 || a.Outcome == pg.Skipped })
	note(&f.l.clashing, func(a pg.Appending) bool { return a.Outcome == pg.Clash })
}

// returned puts groups back: at once, or after their queue has been read again.
func (f *flight) returned(again []*Batch, moved []*part) {
	if f.solo {
		if len(moved) == 0 {
			f.l.resume(f.parts[0].partition, again, nil)
		}
	} else {
		f.l.again(again)
	}
	if len(moved) > 0 {
		f.l.svc.tasks.Go(func() { f.l.resolveAgain(moved) })
	}
}

// learn keeps what the append showed of the partition's log.
func (f *flight) learn(p *part, a *pg.Appending) {
	w := f.l.windowOf(p.partition)
	if w == nil || p.known < 0 && a.Base != w.Head {
		// Without a comparison nobody read what others have stored before: the window stays as it was, and as old.
		return
	}
	before := w.Bytes()
	w.Used = time.Now()
	add := func(s dedup.Segment) {
		if !w.Add(s) {
			w.Used = time.Time{} // a broken connection took the ids that others stored before
		}
	}
	for i := range a.Missed {
		add(dedup.SegmentOf(&a.Missed[i]))
	}
	if a.Outcome == pg.Appended {
		base, micros := a.Base, a.CreatedAt.UnixMicro()
		for _, b := range p.builders {
			add(dedup.Segment{Base: base, Micros: micros, IDs: b.IDs()})
			base += int64(b.Len())
		}
	}
	f.l.bytes.Add(int64(w.Bytes() - before))
}

// sendAlone flushes one partition apart from the lane, waiting for its lock, so that nobody else does.
func (f *flight) sendAlone(p *part) {
	l := f.l
	l.suspend(p.partition)
	l.svc.metrics.soloFlushes.Inc()
	l.svc.tasks.Go(func() {
		alone := newFlight(l)
		alone.solo, alone.flush.History = true, f.flush.History
		alone.parts = []*part{p}
		l.svc.slots.ForBlockingFlush(func() {
			alone.assemble()
			l.deliver(alone)
		})
	})
}

// repeats tells whether what the flush carried is sent again after this error: together after a conflict, or each item
// apart.
func (f *flight) repeats(err error) bool {
	if errors.Is(err, pg.ErrUnknownOutcome) || errors.Is(err, pg.ErrFloor) {
		return false
	}
	class := pg.Classify(err)
	return class == pg.Contended || class == pg.Split && len(f.parts)+len(f.acks)+len(f.claims) > 1
}

// failed handles a flush that wrote nothing, or of which nobody knows.
func (f *flight) failed(err error) {
	l := f.l
	if f.repeats(err) {
		if pg.Classify(err) == pg.Contended {
			l.retry(f, err)
		} else {
			f.sendApart()
		}
		return
	}
	if errors.Is(err, pg.ErrUnknownOutcome) {
		f.l.svc.dispatcher.ReleaseLost(f.claims)
	}
	l.svc.activities.CountFailedFlush()
	if failed := l.failing.Swap(true); !failed || len(f.parts)+len(f.acks) > 0 { // claims are tried again and again
		l.svc.log.Error("flush failed", zap.String("code", "WG0423"), zap.Error(err),
			zap.Int("partitions", len(f.parts)), zap.Int("acks", len(f.acks)),
			zap.Int("claims", len(f.claims)))
	}
	for _, p := range f.parts {
		for _, g := range p.groups {
			g.fail(err)
		}
	}
	if f.solo {
		l.resume(f.parts[0].partition, nil, nil)
	}
	for _, j := range f.acks {
		j.answer(nil, err)
	}
	for _, j := range f.claims {
		l.svc.dispatcher.ClaimFailed(j, err)
	}
}

// sendApart finds the item that the database refuses by sending each by itself; the others are stored.
func (f *flight) sendApart() {
	one := func() *flight { return &flight{l: f.l, apart: true, flush: pg.Flush{History: f.flush.History}} }
	for _, p := range f.parts {
		single := one()
		single.solo = f.solo
		single.parts = []*part{p}
		single.assemble()
		f.l.deliver(single)
	}
	for _, j := range f.acks {
		single := one()
		single.acks = []*Ack{j}
		single.assemble()
		f.l.deliver(single)
	}
	for _, j := range f.claims {
		single := one()
		single.claims = []Claim{j}
		single.assemble()
		f.l.deliver(single)
	}
}
