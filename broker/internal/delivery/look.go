package delivery

import (
	"context"
	"slices"
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

// A look reads, in one round trip and without a lock, what the group's feed holds and what other brokers have changed.
// It turns messages that a peer has appended into the same as this broker's own: cached, with known offsets. A direct
// round can then claim them. If there are none, the look is all that a claim costs.

// look is the read for one feed.
type look struct {
	tx *Tx
	// state is the one that was cached when the look began.
	state *state
	feed  *Feed
	// batch is the most messages that a direct round could take.
	batch int
	// err is set if the read has failed.
	err error
}

// planLook returns nil if the requests have no claim, or are likely to need an ordinary round anyway.
func (g *Group) planLook(requests []*request) *look {
	g.stateMu.Lock()
	defer g.stateMu.Unlock()

	d := newDirectRound(requests)
	r := d.begin(g)
	if r == nil || len(d.claims) == 0 || !d.planAcks(r) || !d.suitsClaims(r) || r.reachesLimit(0) {
		return nil
	}
	if due := g.view.Load().dueAt; !due.IsZero() && time.Until(due) <= 0 {
		return nil
	}

	claim := d.claims[0].claim
	needsRules := func(request *request) bool {
		mustShare := r.app != nil && r.hasLimitedJobs(request.claim)
		return request.claim.FeedIsPartial || !r.isPlain(request.claim) || mustShare
	}
	l := &look{tx: d.tx, state: g.state, feed: claim.Feed, batch: min(claim.Batch, MaxDirectClaim)}
	partitions := l.feed.first(MaxDirectClaim+1, r.readsForAny(d.claims))
	if slices.ContainsFunc(d.claims, needsRules) || !isShort(partitions, l.batch) {
		return nil
	}

	for _, p := range partitions {
		if r.ruleOf(p.owner).isLimited() {
			return nil
		}
		l.tx.lock.Wanted = append(l.tx.lock.Wanted, store.Wanted{Partition: p.id, Records: l.batch})
	}
	l.tx.lock.InlineSize = bytesPerQuery / max(len(l.tx.lock.Wanted)*l.batch, 1)
	return l
}

// run reports whether the cached state is up to date, and the feed says exactly what is unread.
func (l *look) run(ctx context.Context) bool {
	config := &l.tx.group.engine.config
	l.err = config.Run(ctx, &pg.Bundle{Locks: l.tx.lock.QueueUnlocked, ReadOnly: true}, false)
	if l.err != nil || l.tx.lock.Locked == nil {
		return false
	}

	event, isSimple := l.catchUp()
	if event != nil {
		config.Notify(event)
	}
	return isSimple && l.fillFeed()
}

// catchUp applies the changes of other brokers. It reports false if something is due that only a round can do.
func (l *look) catchUp() (event *Event, isSimple bool) {
	t, g, read := l.tx, l.tx.group, l.tx.lock.Locked
	g.stateMu.Lock()
	defer g.stateMu.Unlock()

	if g.state != l.state || g.generation != read.Generation {
		return nil, false
	}
	if !t.isOvertaken(l.state) && !t.catchUp() {
		g.dropState()
		return nil, false
	}
	if read.QueueVersion > g.queueVersion && read.Options != nil {
		g.policy = g.engine.config.Policy(g.GroupRef, read.Options)
		g.queueVersion = read.QueueVersion
	}

	t.rules = t.newRules(nil)
	due := g.state.nextDue()
	isDue := read.NewReplays || due != 0 && due <= read.Now.UnixMicro()
	needsRound := isDue || t.rules.reachesLimit(0) || slices.ContainsFunc(t.lock.Positions, g.state.hasRemoved)
	return t.event(nil), !needsRound && g.queueVersion == read.QueueVersion
}

// hasRemoved reports whether an open message of the partition is no longer in its log.
func (s *state) hasRemoved(at store.Position) bool {
	p := s.partitions[at.Partition]
	return p != nil && p.messages.Len() > 0 && (!at.Exists || messageOf(p.messages.Front()).offset < at.Start)
}

// fillFeed caches the unread segments, and notes their offsets. It reports false if a partition needs a round.
func (l *look) fillFeed() bool {
	isFilled := true
	for _, at := range l.tx.lock.Positions {
		switch {
		case !at.Exists, at.HasCursor && max(at.Next, at.Start) >= at.End:
			l.feed.remove(at.Partition)
		case at.HasCursor && at.Next >= at.Start && at.End-at.Next <= int64(l.batch) && l.cache(at.Segments):
			l.feed.setSpan(at.Partition, Span{First: at.Next, End: at.End})
		default:
			isFilled = false
		}
	}
	return isFilled
}

// cache reports false if a segment is too large, tiered or unreadable.
func (l *look) cache(segments []store.Segment) bool {
	g := l.tx.group
	for _, s := range segments {
		if _, isCached := g.engine.config.Segments.Get(s.Partition, s.Base, s.CreatedAt); isCached {
			continue
		}
		if s.Inline == nil || objectref.Is(s.Inline.Body) {
			return false
		}
		if _, err := g.engine.config.Decode(g.History, g.Queue, s.Partition, s.Inline); err != nil {
			return false
		}
	}
	return true
}
