package dispatch

import (
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/claimsize"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/dispatch/readyset"
	"waggle/broker/internal/process"
	"waggle/broker/internal/tail"
	"waggle/pg"
)

const (
	// maxCandidates is how many partitions a claim tries, at most, unless it has a reason to try up to
	// maxWideCandidates.
	maxCandidates     = commit.MaxSharedClaim
	maxWideCandidates = 1024
	// emptyClaimsBeforeWidening is how many claims in a row may find nothing before the next tries more partitions.
	emptyClaimsBeforeWidening = 2
	// maxLostClaims is how many claims an overdue call may lose before it ignores some offers; see ignores.
	maxLostClaims = 2
)

// partitionShared is what all sets with partition delivery use.
type partitionShared struct {
	clock     *process.Clock
	segments  *tail.Cache
	slots     *process.Slots
	autopilot AutopilotMode
	// submit queues a claim for a flush.
	submit func(commit.Claim)
	// cachedClaims is Stats.CachedClaims.
	cachedClaims int
}

// partitionMode serves partition delivery. It gives each call its own partitions, because concurrent claims may share
// a transaction, and SKIP LOCKED does not skip a transaction's own locks.
type partitionMode struct {
	d   *Dispatcher
	set *ReadySet

	pace    claimsize.Pace
	stride  claimsize.Stride
	rate    rateEstimate
	replays replayState
	// uncachedClaims is how many more claims must read the log, after a cached one was wrong.
	uncachedClaims int
	// isReloadingQueue says that a claim has found outdated options.
	isReloadingQueue bool
}

// partitionCall is the part of a Call that partitionMode uses.
type partitionCall struct {
	// start applies to a pinned group that is not registered.
	start pg.Start
	// emptyClaims counts the last claims that found only empty or leased partitions, and lostClaims those without
	// messages since the call has been overdue.
	emptyClaims, lostClaims int
	fill                    fillWait
	// piloted and allowance size the claim that is being made. Both are optional.
	piloted   *Piloted
	allowance allowance
	// triedReplays are the sets whose replays the call has looked for.
	triedReplays []*ReadySet
}

func (m *partitionMode) name() contract.Delivery { return contract.PerPartition }

func (m *partitionMode) needsPoll() bool { return false }

func (m *partitionMode) consider(*Call) {}

func (m *partitionMode) timeUp(*Call) {}

func (m *partitionMode) notice(what change) {
	if what == optionsLoaded {
		m.rate.reset()
	}
	if what == optionsLoaded || what == leasesChanged {
		m.replays.hasNews = m.limit().Replays
	}
}

func (m *partitionMode) appended(p *catalog.Partition, offsets delivery.Span, _ bool) (isReserved bool) {
	m.set.partitions.Entry(p).Appended(offsets.End - 1)
	return false
}

func (m *partitionMode) woken(p *catalog.Partition, _ delivery.Announcement) {
	m.set.partitions.Entry(p).Woken()
}

// dispatch serves pinned calls first, because no other partition will do for them, and then the oldest.
func (m *partitionMode) dispatch() {
	s := m.set
	if m.replays.hasNews {
		m.offerReplays()
	}
	if s.isDropped || m.isPaused() || m.d.isFull() || s.partitions.Offers() == 0 {
		return
	}

	m.dispatchPinned()
	if s.awaitsFirstPage() {
		return
	}
	for c := range s.waiters.in(anyPartition) {
		if s.partitions.Offers() == 0 {
			return
		}
		if c.phase.hasClaim() {
			continue
		}

		source, hasOffer := m.sourceFor(c)
		if !hasOffer || m.waitsToFill(c, 0) {
			continue
		}
		if !m.allow(c) {
			return
		}
		m.d.unsent = append(m.d.unsent, m.claimFrom(source, c))
	}
}

func (m *partitionMode) dispatchPinned() {
	for e := range m.set.partitions.Wanted() {
		for c := range m.set.waiters.in(e.Partition().Name) {
			if c.phase.hasClaim() || c.ignores(e) {
				continue
			}
			if !m.allow(c) {
				return
			}
			m.d.unsent = append(m.d.unsent, m.newClaim(c, []*readyset.Entry{e}, nil))
			break
		}
	}
}

// sourceFor returns the state from which the call takes partitions: Ready, or else Suspect.
func (m *partitionMode) sourceFor(c *Call) (_ readyset.State, hasOffer bool) {
	for _, state := range []readyset.State{readyset.Ready, readyset.Suspect} {
		for e := range m.set.partitions.In(state) {
			if !c.ignores(e) {
				return state, true
			}
		}
	}
	return readyset.Idle, false
}

// ignores lets an overdue call end although wakes arrive faster than its claims return, while other brokers take the
// messages. After a few lost claims, it tries only the partitions that no claim has found unavailable since.
func (c *Call) ignores(e *readyset.Entry) bool {
	return c.partition.lostClaims >= maxLostClaims && e.UnavailableAt().After(c.overdueSince)
}

// claimFrom makes a claim of the first entries in the state.
func (m *partitionMode) claimFrom(source readyset.State, c *Call) *partitionClaim {
	m.steer(c)
	count := min(m.candidateCount(source, c), m.set.partitions.Count(source))
	entries := make([]*readyset.Entry, 0, count)
	for e := range m.set.partitions.In(source) {
		if len(entries) == count {
			break
		}
		entries = append(entries, e)
	}

	if source == readyset.Ready {
		if runs := m.findCached(c, entries); len(runs) > 0 {
			m.d.partitions.cachedClaims += len(runs)
			return m.newClaim(c, entries[:len(runs)], runs)
		}
	}
	return m.newClaim(c, entries, nil)
}

func (m *partitionMode) candidateCount(source readyset.State, c *Call) int {
	count := m.width(c)
	if source == readyset.Suspect { // most are still leased
		count = max(count, maxCandidates)
	}

	// After a large poll or a reload, most offers may be consumed already. Trying them a few at a time would take
	// longer than the client waits.
	if doublings := c.partition.emptyClaims - emptyClaimsBeforeWidening; doublings > 0 {
		return min(count<<min(doublings, 10), maxWideCandidates)
	}
	if count > maxCandidates { // candidates for which the batch has no room are kept from other calls in vain
		return max(m.partitionsToFill(c.batch(), count), maxCandidates)
	}
	return count
}

// width is the most partitions from which one claim can give the call a message.
func (m *partitionMode) width(c *Call) int {
	width := min(c.batch(), maxWideCandidates)
	if limit := m.partitionLimit(c); limit > 0 {
		return min(width, limit)
	}
	return width
}

// partitionLimit is how many partitions one claim may give the call, or 0 for any number.
func (m *partitionMode) partitionLimit(c *Call) int {
	switch {
	case c.partition.piloted != nil:
		return max(c.partition.piloted.Partitions, 0)
	case c.req.Pinned:
		return 1
	case m.set.group.Conflation && c.req.PartitionsDefault:
		return min(c.req.Batch, maxCandidates)
	}
	return max(c.req.Partitions, 0)
}

// batch is how many messages one claim may give the call.
func (c *Call) batch() int {
	batch := c.req.Batch
	if c.partition.piloted != nil {
		batch = c.partition.piloted.Batch
	}
	if allowed := c.partition.allowance.messages; allowed > 0 {
		return min(batch, allowed)
	}
	return batch
}

func (m *partitionMode) assess(c *Call, o *outlook) {
	o.mayHaveReplay = o.mayHaveReplay || m.hasUntriedReplays(c)
	o.isPending = o.isPending || m.isUndecided(c)
	m.assessStalls(c, o)
}

// isUndecided reports whether the call may yet get a partition that cannot be claimed for a moment, or what another
// call's claim leaves.
func (m *partitionMode) isUndecided(c *Call) bool {
	partitions := m.set.partitions
	if m.awaitsRate(c) || m.d.isFull() && partitions.Offers() > 0 {
		return true
	}

	for e := range partitions.In(readyset.Blocked) {
		if c.accepts(e) && !c.ignores(e) && !e.IsContended() {
			return true
		}
	}
	for e := range partitions.In(readyset.Claiming) {
		// Pinned calls go first however late they come, so a stream of them must not keep the call waiting.
		isLaterPinned := e.IsPinned() && !c.req.Pinned && !e.TriedAt().Before(c.arrived)
		if c.accepts(e) && !c.ignores(e) && !isLaterPinned {
			return true
		}
	}
	return false
}

// limit returns the group's pause, rate, filter and replay flag. They are part of the queue's options, whose version
// every claim checks.
func (m *partitionMode) limit() catalog.GroupLimit { return m.set.queue.GroupLimit(m.set.key.group) }

func (m *partitionMode) isPaused() bool { return m.set.queue.Options.Paused || m.limit().Paused }

// skipsRecords reports whether claims are expected to include records that are not delivered.
func (m *partitionMode) skipsRecords() bool { return m.stride.Skips() || m.limit().Filter != "" }

// isPlain reports whether a claim delivers the records after the cursor, all of them and at once.
func (m *partitionMode) isPlain() bool {
	return !m.set.group.Conflation && !m.set.delaysMessages() && !m.skipsRecords()
}

func (s *ReadySet) delaysMessages() bool {
	return s.queue.Options.DelayedProcessing > 0 || s.queue.Options.WindowBuffer > 0
}

// fillWait is a call's wait for a full batch, which minPopWaitTime bounds.
type fillWait struct {
	// until is zero before the wait has begun. uncountedSince is zero once the metrics have its length.
	until, uncountedSince time.Time
}

func (f *fillWait) end() { f.until = time.Now() }

// waitsToFill reports whether the call should wait for more messages. adding counts those that are being appended.
func (m *partitionMode) waitsToFill(c *Call, adding int) bool {
	wait := time.Duration(m.set.queue.Options.MinPopWaitTime) * time.Millisecond
	if wait <= 0 || !c.req.Wait || c.req.Batch <= 1 || c.req.Discovery || c.req.Pinned {
		return false
	}
	hasMessages := m.set.partitions.Count(readyset.Ready) > 0 || adding > 0
	if !hasMessages || m.surelyFills(c, adding) {
		return false
	}

	fill, now := &c.partition.fill, time.Now()
	if fill.until.IsZero() {
		*fill = fillWait{until: now.Add(wait), uncountedSince: now}
		m.d.metrics.fillWaits.Add(1)
		m.d.after(wait, m.set.dispatch)
	}
	return now.Before(fill.until)
}

// surelyFills reports whether the first Ready partitions fill the call's batch, with the messages being appended.
func (m *partitionMode) surelyFills(c *Call, adding int) bool {
	width := m.width(c)
	if m.set.group.Conflation { // each partition gives one message
		return min(adding, 1)+m.set.partitions.Count(readyset.Ready) >= min(c.req.Batch, width)
	}

	missing := int64(c.req.Batch - adding)
	for e := range m.set.partitions.In(readyset.Ready) {
		if missing <= 0 || width == 0 {
			break
		}
		missing -= max(e.Backlog(), 1)
		width--
	}
	return missing <= 0
}
