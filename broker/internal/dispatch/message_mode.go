package dispatch

import (
	"container/list"
	"maps"
	"slices"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/dispatch/readyset"
	"waggle/internal/domain/taskinfo"
)

// maxClaimsPerLine bounds the calls of one line that have a claim at a time.
const maxClaimsPerLine = 64

// messageShared is what all sets with key or message delivery use.
type messageShared struct {
	hasMesh, reserves bool
	firstClaims       firstClaims
}

// messageMode serves key and message delivery, where the group's rounds choose the messages. It hands the offered
// partitions to the group's feed, and decides which calls need a claim.
//
// That follows from two numbers of Dispatcher.sequence: the last news that messages may be available, and the last
// claim that left none. A call is owed a claim while the news is the later one.
//
// An empty claim says nothing of other tasks, so the calls that name the same tasks have a line of their own. All
// unpinned lines share the news of anyPartition, which is kept even while no call waits.
type messageMode struct {
	d    *Dispatcher
	set  *ReadySet
	kind contract.Delivery
	feed *delivery.Feed

	// news concerns every line. hasNews asks the next dispatch to renew it.
	news    uint64
	hasNews bool
	// foreignNews is the last news that did not name its messages, as an append of this broker does.
	foreignNews uint64
	// lines has the numbers of each line of calls, and changed names those that the next dispatch looks at.
	lines   map[string]lineState
	changed map[string]struct{}

	// missesWakes says that the group has open messages, and that no mesh would tell when a peer frees one.
	missesWakes bool
	// awaitsPage holds back the claims of unpinned calls, until a fair group's set has its first page.
	awaitsPage bool
	// retryAt delays claims after a failed round.
	retryAt      time.Time
	firstClaim   firstClaim
	reservations reservations

	// due fires when a lease, a retry delay or a wait for the rate limit ends, and peerDue when one ends that only a
	// poll has seen.
	due, peerDue alarm
}

// lineState has the sequence numbers of one line of calls.
type lineState struct {
	// news concerns this line alone.
	news uint64
	// emptied is the last claim that left nothing.
	emptied uint64
	// asked is the last arrival of a call that needs a claim of its own.
	asked uint64
}

// messageCall is the part of a Call that messageMode uses.
type messageCall struct {
	// lastNews is 0, or the sequence number after which news no longer keep an overdue call waiting.
	lastNews uint64
	// unreadable has the call's last claim in each set, if that found only tiered bodies which cannot be read.
	unreadable map[*messageMode]unreadableClaim
}

func newMessageMode(s *ReadySet) *messageMode {
	return &messageMode{
		d: s.dispatcher, set: s, kind: modeOf(s.group), feed: delivery.NewFeed(), news: 1, foreignNews: 1,
		lines: map[string]lineState{}, changed: map[string]struct{}{},
	}
}

func (m *messageMode) name() contract.Delivery { return m.kind }

func (m *messageMode) notice(what change) {
	switch what {
	case optionsLoaded, groupChanged:
		m.hasNews = true
	case leasesChanged: // rounds report those
	case dropped:
		m.due.stop()
		m.peerDue.stop()
	}
}

func (m *messageMode) needsPoll() bool {
	mayHaveOpen := m.group().MayHaveOpen() // this also keeps the group cached
	return mayHaveOpen && !m.firstClaim.isDeferred
}

func (m *messageMode) group() *delivery.Group { return m.d.delivery.Group(m.set.GroupRef()) }

func (m *messageMode) consider(c *Call) {
	name := c.lineName()
	line := m.lines[name]
	line.asked = max(line.asked, m.askedAt(c))
	m.lines[name] = line
	m.changed[name] = struct{}{}
}

// askedAt returns the call's arrival if it needs a claim from after then, and otherwise 0. A long poll can rely on the
// last claim of its line, because wakes, timers and polls report anything new. A pinned one cannot: the news of a
// partition is kept only while a call waits for it.
func (m *messageMode) askedAt(c *Call) uint64 {
	if c.req.Wait && !c.req.Pinned && !m.missesWakes {
		return 0
	}
	return c.sequence
}

// owes reports whether the call needs a claim.
func (m *messageMode) owes(c *Call) bool {
	if m.firstClaim.isDeferred && c.req.Wait {
		return false
	}

	line := m.lines[c.lineName()]
	news := m.newsFor(c.lineName())
	if c.message.lastNews != 0 {
		news = min(news, c.message.lastNews)
	}
	return max(line.emptied, c.message.unreadable[m].sequence) < max(news, m.askedAt(c))
}

// newsFor returns the last news that concerns the line.
func (m *messageMode) newsFor(line string) uint64 {
	if isUnpinned(line) {
		line = anyPartition
	}
	return max(m.news, m.lines[line].news)
}

// isOwedClaim reports whether any of the call's sets owes it a claim.
func (c *Call) isOwedClaim() bool {
	return slices.ContainsFunc(c.sets, func(s *ReadySet) bool {
		m, hasMessageDelivery := s.mode.(*messageMode)
		return hasMessageDelivery && m.owes(c)
	})
}

// timeUp lets the call ignore the news that come after its poll. Otherwise a busy group would keep it claiming for
// ever. The poll is therefore requested even during a claim.
func (m *messageMode) timeUp(c *Call) {
	if c.message.lastNews != 0 || c.awaitPoll() != nil || slices.ContainsFunc(c.sets, (*ReadySet).isLoading) {
		return
	}

	for _, s := range c.sets {
		s.mode.(*messageMode).collectNews() // all sets of a call have its mode
	}
	c.message.lastNews = m.d.sequence
}

func (m *messageMode) assess(c *Call, o *outlook) {
	o.isPending = o.isPending || m.owes(c)
	if o.failure == nil {
		o.failure = c.message.unreadable[m].err
	}
}

func (m *messageMode) appended(p *catalog.Partition, offsets delivery.Span, isClaimed bool) (isReserved bool) {
	e, newest := m.set.partitions.Entry(p), offsets.End-1
	switch {
	case isClaimed:
		e.Consumed(newest, time.Now())
		return false
	case e.State() != readyset.Idle || newest <= e.Newest():
		e.Appended(newest)
		return false
	}

	e.Consumed(newest, time.Now())
	m.setOwner(p)
	m.feed.OfferAppended(p.ID, offsets)
	m.addNews(p.Name)
	return m.reserve(p, offsets)
}

// woken leaves the entry's offsets to the polls, because only the database can confirm an announcement.
func (m *messageMode) woken(p *catalog.Partition, message delivery.Announcement) {
	e := m.set.partitions.Entry(p)
	if message == (delivery.Announcement{}) || e.State() != readyset.Idle {
		e.Woken()
		return
	}

	m.setOwner(p)
	m.feed.OfferAnnounced(p.ID, message)
	m.addNews(p.Name)
}

// setOwner precedes each offer of a partition to the feed.
func (m *messageMode) setOwner(p *catalog.Partition) {
	if task := taskinfo.OwnerOf(p.Name); task != "" {
		m.feed.SetOwner(p.ID, task, taskinfo.IsBulk(p.Name))
	}
}

// addNews notes that messages may have become available in one partition.
func (m *messageMode) addNews(partition string) {
	m.firstClaim.hasWork = true
	m.endDeferral()

	news := m.d.nextSequence()
	for _, name := range []string{partition, anyPartition} {
		if m.set.waiters.line(name) == nil {
			continue // a pinned call that arrives later claims in any case
		}
		line := m.lines[name]
		line.news = news
		m.lines[name] = line
		m.changed[name] = struct{}{}
	}
}

// addForeignNews is addNews for news that does not name its messages.
func (m *messageMode) addForeignNews(partition string) {
	m.addNews(partition)
	m.foreignNews = m.d.sequence
}

// collectNews hands the offered partitions to the feed, and renews the news of all lines if that was asked for.
func (m *messageMode) collectNews() {
	var offered []int64
	for _, state := range []readyset.State{readyset.Ready, readyset.Suspect} {
		for e := range m.set.partitions.In(state) {
			e.HandOver(time.Now())
			m.setOwner(e.Partition())
			offered = append(offered, e.Partition().ID)
			m.addForeignNews(e.Partition().Name)
		}
	}
	m.feed.Offer(offered...)
	if !m.hasNews {
		return
	}

	m.hasNews = false
	m.news = m.d.nextSequence()
	m.foreignNews = m.news
	m.changed[anyPartition] = struct{}{}
	for name := range m.set.waiters.pinned {
		m.changed[name] = struct{}{}
	}
}

func (m *messageMode) dispatch() {
	defer m.reviewReservations()

	s := m.set
	m.collectNews()
	if m.awaitsPage && !s.awaitsFirstPage() {
		m.awaitsPage = false
		m.changed[anyPartition] = struct{}{}
	}
	if s.isDropped || m.d.isFull() || time.Now().Before(m.retryAt) || len(m.changed) == 0 {
		return
	}
	if len(m.lines) > 2*(len(s.waiters.pinned)+len(s.waiters.routed))+maxClaimsPerLine {
		maps.DeleteFunc(m.lines, func(name string, _ lineState) bool { return s.waiters.line(name) == nil })
	}

	if _, hasChanged := m.changed[anyPartition]; hasChanged {
		for name := range s.waiters.routed {
			m.changed[name] = struct{}{}
		}
	}

	m.deferIfBusy()
	for name := range m.changed {
		if !isUnpinned(name) || !m.awaitsPage {
			m.dispatchLine(name)
		}
	}
	m.changed = map[string]struct{}{} // a cleared map would stay as slow to range over as it was at its largest
}

// dispatchLine makes claims for the oldest calls of a line that are owed one.
func (m *messageMode) dispatchLine(name string) {
	first := m.firstOwed(name)
	if first == nil {
		return
	}
	var pinned *catalog.Partition
	if !isUnpinned(name) {
		pinned = m.set.cachedPartition(name)
	}

	owed := 0
	for c := range callsFrom(first) {
		if !m.owes(c) {
			continue
		}
		if !c.phase.hasClaim() {
			m.d.unsent = append(m.d.unsent, m.newClaim(c, pinned))
		}
		owed++
		if owed == maxClaimsPerLine {
			return
		}
	}
}

// firstOwed returns the place before which no call of the line is owed a claim, or nil if none is.
func (m *messageMode) firstOwed(name string) (first *list.Element) {
	calls, line := m.set.waiters.line(name), m.lines[name]
	switch {
	case calls == nil:
		return nil
	case line.emptied < m.newsFor(name):
		return calls.Front()
	case line.emptied >= line.asked:
		return nil
	}

	// Without news, only the calls that have arrived since the line was emptied can be.
	for place := calls.Back(); place != nil && place.Value.(*Call).sequence > line.emptied; place = place.Prev() {
		first = place
	}
	return first
}

// nextCallForAppend returns the call that would be the first to get a new message of the task, unless it could also get
// others.
func (m *messageMode) nextCallForAppend(task string) (next *Call) {
	s := m.set
	hasOtherWork := m.hasNews || m.reservations.isBehind || s.partitions.Count(readyset.Ready) > 0
	if hasOtherWork || m.firstClaim.isDeferred || len(s.waiters.pinned) > 0 {
		return nil
	}

	for _, line := range s.waiters.linesFor(task) {
		if c := m.firstIdle(line); c != nil && (next == nil || c.sequence < next.sequence) {
			next = c
		}
	}
	return next
}

// firstIdle returns the line's first call without a claim, or nil if that or one before it needs a claim of its own.
func (m *messageMode) firstIdle(line *list.List) *Call {
	for c := range callsFrom(line.Front()) {
		if m.owes(c) || c.phase.isOverdue() {
			return nil
		}
		if !c.phase.hasClaim() {
			return c
		}
	}
	return nil
}
