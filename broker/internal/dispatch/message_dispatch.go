package dispatch

import (
	"container/list"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/wireid"
	"waggle/pg"
)

// Pops of groups with key or message delivery wait in ready sets like all others. The set passes its ready partitions
// to the group's feed, and sends pops to the group's rounds for as long as those may have something for them.

const (
	// claimsPerList bounds the waiting pops of one partition, or of the whole queue, that are in rounds at a time.
	claimsPerList = 64
	// maxPopBytes is the default size limit of a response.
	maxPopBytes = 32 << 20
	// anyPartition stands for pops that name no partition. It is not a valid name.
	anyPartition = "\x00"
)

// messageSet extends a ready set for key and message delivery. It is guarded by Dispatcher.mu. Its sequence numbers are
// those of Dispatcher.seq.
type messageSet struct {
	mode contract.Delivery
	feed *delivery.Feed

	// news is when messages last may have become available in any partition. stale asks the next dispatch to renew it.
	news  uint64
	stale bool
	// otherNews is the last news that was not an append of this broker.
	otherNews uint64
	// unhinted says that the group has open messages, and that no mesh would tell when a peer frees one.
	unhinted bool
	// claims counts those in rounds that name no partition.
	claims       int
	reservations reservations
	// lists describes the lists of waiting pops, by partition name. changed names those that may need claims.
	lists   map[string]listState
	changed map[string]struct{}
	// retryAt delays claims after a failed round.
	retryAt time.Time
	// deferred says that the set waits in firstClaims. It never does once it has made a claim or been told of work.
	deferred, hasClaimed, hasWork bool
	// awaitsPage holds back the claims that name no partition, until a fair group's set has read its first page.
	awaitsPage bool

	// due fires when a lease, a retry delay or a wait for the rate limit ends, and peerDue when one ends that only the
	// poll has seen.
	due, peerDue setTimer
}

// listState describes the pops that wait for one partition, or for any.
type listState struct {
	// news is when messages last may have become available for this list.
	news uint64
	// emptyAt is when the last claim that found nothing, or left nothing, was made.
	emptyAt uint64
	// asked is when the last pop arrived that needs a claim of its own.
	asked uint64
}

// messageClaim is a claim for a pop with key or message delivery.
type messageClaim struct {
	group *delivery.Group
	claim delivery.Claim
	seq   uint64
	// first is set for the first claim of a set.
	first bool
	// reserved are the partitions that the peers must hear of unless the round takes everything.
	reserved []*catalog.Partition
	// claimed is set when the round has ended.
	claimed delivery.Claimed
}

func newMessageSet(mode contract.Delivery) *messageSet {
	return &messageSet{
		mode: mode, feed: delivery.NewFeed(), lists: map[string]listState{}, changed: map[string]struct{}{},
		news: 1, otherNews: 1,
	}
}

// stop may be called on nil.
func (m *messageSet) stop() {
	if m != nil {
		m.due.stop()
		m.peerDue.stop()
	}
}

// revisit makes the next dispatch look at the call's list. It may be called on nil.
func (m *messageSet) revisit(c *Call) {
	if m == nil {
		return
	}

	name := c.listName()
	m.changed[name] = struct{}{}
	state := m.lists[name]
	state.asked = max(state.asked, m.askedAt(c))
	m.lists[name] = state
}

// askedAt returns the call's arrival if it needs a claim from after then, and otherwise 0. A long poll takes the place
// of one that has waited since the last claim: wakes, timers and the poll tell both of anything new. News of single
// partitions is kept only while a pop waits for them.
func (m *messageSet) askedAt(c *Call) uint64 {
	if c.req.Wait && !c.req.Pinned && !m.unhinted {
		return 0
	}
	return c.seq
}

// Serves reports whether the set has the mode. It is false for a nil set.
func (s *ReadySet) Serves(mode contract.Delivery) bool { return s != nil && s.Mode() == mode }

func (c *Call) listName() string {
	if c.req.Pinned {
		return c.req.Partition
	}
	return anyPartition
}

// owes reports whether the call needs a claim: none has left nothing since the last news, or since askedAt.
func (m *messageSet) owes(c *Call) bool {
	if m.deferred && c.req.Wait {
		return false
	}

	state := m.lists[c.listName()]
	news := max(m.news, state.news)
	if c.cutoff != 0 {
		news = min(news, c.cutoff)
	}
	return max(state.emptyAt, c.unreadableClaims[m].seq) < max(news, m.askedAt(c))
}

// setCutoff lets a concluding call ignore the news that come after its poll. Otherwise a busy group would keep it
// claiming for ever. It is called with mu held.
func (d *Dispatcher) setCutoff(c *Call, sets []*ReadySet) {
	if c.cutoff != 0 || c.finished || len(sets) == 0 || sets[0].messages == nil {
		return
	}
	if !d.hasPolled(c, sets) {
		d.lookFor(c, sets)
		return
	}
	if slices.ContainsFunc(sets, func(s *ReadySet) bool { return !s.gone && !s.isBuilt() }) {
		return
	}

	for _, s := range sets {
		d.takeNews(s)
	}
	c.cutoff = d.seq
}

// takeNews moves the set's ready partitions to its feed. It is called with mu held.
func (d *Dispatcher) takeNews(s *ReadySet) {
	m := s.messages
	var offered []int64
	for _, entries := range []*list.List{s.ready, s.suspects} {
		for entries.Len() > 0 {
			e := entries.Front().Value.(*readyEntry)
			e.passed(e.newest)
			e.dirty = false
			e.become(idle)

			offered = append(offered, e.partition.ID)
			d.tell(s, e.partition.Name)
		}
	}
	m.feed.Offer(offered...)
	clear(s.due)

	if !m.stale {
		return
	}
	d.seq++
	m.news, m.otherNews = d.seq, d.seq
	m.stale = false
	m.changed[anyPartition] = struct{}{}
	for name := range s.pinned {
		m.changed[name] = struct{}{}
	}
}

// tell notes that messages may have become available in one partition. It is called with mu held.
func (d *Dispatcher) tell(s *ReadySet, partition string) {
	d.tellAppended(s, partition)
	s.messages.otherNews = d.seq
}

// tellAppended is tell for messages that this broker has appended.
func (d *Dispatcher) tellAppended(s *ReadySet, partition string) {
	m := s.messages
	m.hasWork = true
	m.resume()
	d.seq++
	for _, name := range []string{partition, anyPartition} {
		if s.waitingFor(name) == nil {
			continue // a pop that arrives later claims in any case
		}
		state := m.lists[name]
		state.news = d.seq
		m.lists[name] = state
		m.changed[name] = struct{}{}
	}
}

// waitingFor returns the list with the name, or nil.
func (s *ReadySet) waitingFor(name string) *list.List {
	if name == anyPartition {
		return s.parked
	}
	return s.pinned[name]
}

// dispatchMessages is dispatch for key and message delivery.
func (d *Dispatcher) dispatchMessages(s *ReadySet) []*Claim {
	defer d.reviewReservations(s)

	m := s.messages
	d.takeNews(s)
	if m.awaitsPage && !s.isFresh() {
		m.awaitsPage = false
		m.changed[anyPartition] = struct{}{}
	}
	if s.gone || d.full() || time.Now().Before(m.retryAt) || len(m.changed) == 0 {
		return nil
	}
	if len(m.lists) > 2*len(s.pinned)+claimsPerList {
		maps.DeleteFunc(m.lists, func(name string, _ listState) bool { return s.waitingFor(name) == nil })
	}

	d.firstClaims.deferIfBusy(s)
	var jobs []*Claim
	for name := range m.changed {
		if name == anyPartition && m.awaitsPage {
			continue
		}
		if calls := s.waitingFor(name); calls != nil {
			p := d.catalog.CachedPartition(catalog.PartitionKey{QueueID: s.key.queue, Name: name})
			jobs = d.appendMessageJobs(jobs, s, calls, p)
		}
	}
	m.changed = map[string]struct{}{} // a cleared map would stay as slow to range over as it was at its largest
	return jobs
}

// appendMessageJobs makes claims for the oldest calls of a list. pinned is nil for a partition that is not known.
func (d *Dispatcher) appendMessageJobs(
	jobs []*Claim, s *ReadySet, calls *list.List, pinned *catalog.Partition,
) []*Claim {
	m := s.messages
	first := calls.Front()
	if first == nil {
		return jobs
	}

	// Without news, only the calls that arrived since the last empty claim are owed one.
	if state := m.lists[first.Value.(*Call).listName()]; state.emptyAt >= max(m.news, state.news) {
		if state.emptyAt >= state.asked {
			return jobs
		}
		first = nil
		for at := calls.Back(); at != nil && at.Value.(*Call).seq > state.emptyAt; at = at.Prev() {
			first = at
		}
	}

	busy := 0
	for at := first; at != nil && busy < claimsPerList; at = at.Next() {
		c := at.Value.(*Call)
		if !m.owes(c) {
			continue
		}
		busy++
		if !c.claiming {
			jobs = append(jobs, d.messageJob(s, c, pinned))
		}
	}
	return jobs
}

func (d *Dispatcher) messageJob(s *ReadySet, c *Call, pinned *catalog.Partition) *Claim {
	c.claiming = true
	s.used = time.Now()
	d.seq++

	claim := delivery.Claim{
		Feed: s.messages.feed, Keyed: s.messages.mode == contract.PerKey, Lease: wireid.GroupLease(s.key.group),
		LeaseTime: time.Duration(min(c.req.LeaseSeconds, math.MaxInt32)) * time.Second,
		Batch:     c.req.Batch, PerKey: max(c.req.PerKey, 1), MaxBytes: maxPopBytes, AutoAck: c.req.AutoAck,
		Abandoned: &c.gone, Arrived: c.arrived, Deadline: c.downloadDeadline(d.timing), WaitsOnce: len(c.places) > 1,
		FeedIsPartial: s.isFresh() && s.group.Registered,
	}
	c.req.Receive.shape(&claim)
	if c.maxBytes > 0 {
		claim.MaxBytes = min(c.maxBytes, maxPopBytes)
	}
	switch {
	case pinned != nil:
		claim.Partition = pinned.ID
	case c.req.Pinned:
		claim.Batch = 0 // the round still checks that the group exists and has this mode
	case !c.req.PartitionsDefault:
		claim.Partitions = c.req.Partitions
	}

	job := &messageClaim{group: d.delivery.Group(s.GroupRef()), claim: claim, seq: d.seq}
	job.first = d.firstClaims.begin(s.messages)
	if m := s.messages; !c.req.Pinned {
		job.claim.OnlyAppended = m.lists[anyPartition].emptyAt >= max(m.otherNews, m.askedAt(c))
		job.reserved = m.reservations.partitions
		m.reservations.partitions = nil
		m.claims++
	}
	return &Claim{Call: c, Set: s, Queue: s.queue, Leased: !c.req.AutoAck, messages: job, Waited: time.Since(c.arrived)}
}

// sendMessageClaim is never called with mu held.
func (d *Dispatcher) sendMessageClaim(j *Claim) {
	j.messages.group.Claim(&j.messages.claim, d.messageClaimDone(j))
}

// messageClaimDone returns the function that takes the claim's result.
func (d *Dispatcher) messageClaimDone(j *Claim) func(delivery.Claimed, error) {
	return func(claimed delivery.Claimed, err error) {
		j.messages.claimed = claimed
		unwanted := d.messageClaimEnded(j, err)
		if unwanted || errors.Is(err, pg.ErrUnknownOutcome) {
			d.GiveBackClaim(j, nil)
		}
	}
}

// messageClaimEnded ends the call or lets it wait on. It reports whether messages were claimed for a call that is gone.
func (d *Dispatcher) messageClaimEnded(j *Claim, err error) (unwanted bool) {
	c, s, claimed := j.Call, j.Set, &j.messages.claimed
	if err == nil && len(claimed.Messages) == 0 && claimed.Unreadable != nil {
		err = claimed.Unreadable
	}

	d.mu.Lock()
	c.claiming = false
	places := c.places
	exhausted := false
	isDeferred := d.deferUnreadable(j, err)
	switch {
	case isDeferred:
	case err != nil:
		d.messageClaimFailed(j, err)
	case len(claimed.Messages) > 0:
		unwanted = c.finished
		exhausted = claimed.Drained
		d.finish(c, Outcome{Claim: j})
	case claimed.AtLimit && c.req.Receive != nil && !c.req.Wait:
		d.finish(c, Outcome{err: contract.ErrInFlightLimit})
	case claimed.Incomplete && claimed.Skipping && c.concluding && time.Since(c.arrived) > d.timing.Scan:
		d.finish(c, Outcome{})
	default:
		exhausted = !claimed.Incomplete
	}
	if exhausted {
		state := s.messages.lists[c.listName()]
		state.emptyAt = max(state.emptyAt, j.messages.seq)
		s.messages.lists[c.listName()] = state
	}
	if claimed.AwaitsFeed {
		s.messages.awaitsPage = true
	}
	d.reservedClaimEnded(j)
	if c.leaving {
		d.finish(c, Outcome{err: c.leaveErr})
	}
	d.failIfOnlyUnreadable(c)
	c.settle()

	// The next queue of a discovery goes first, so that busy or slow ones cannot keep the call from it.
	var jobs []*Claim
	current := slices.IndexFunc(places, func(at parkedAt) bool { return at.set == s })
	for i := range places {
		at := places[(current+1+i)%len(places)]
		if at.set != s {
			at.set.messages.revisit(c)
			jobs = append(jobs, d.dispatch(at.set)...)
		}
	}
	if j.messages.first {
		jobs = append(jobs, d.firstClaimEnded(s)...)
	}
	s.messages.revisit(c)
	jobs = append(jobs, d.dispatch(s)...)
	d.mu.Unlock()

	d.send(jobs)
	return unwanted
}

// messageClaimFailed is called with mu held.
func (d *Dispatcher) messageClaimFailed(j *Claim, err error) {
	c := j.Call
	_, unreadable := errors.AsType[*delivery.UnreadableError](err)
	switch {
	case errors.Is(err, pg.ErrNoGroup), errors.Is(err, delivery.ErrModeChanged):
		d.remove(j.Set, contract.ErrGone)
		return
	case errors.Is(err, delivery.ErrOptionsChanged):
		d.finish(c, Outcome{err: contract.ErrQueueChanged})
		return
	case unreadable:
		d.finish(c, Outcome{err: d.codec.Report(j.Queue, err)})
		return
	case errors.Is(err, contract.ErrClosed), !c.req.Wait, c.concluding, !j.Leased &&
		errors.Is(err, pg.ErrUnknownOutcome):
		d.finish(c, Outcome{err: fmt.Errorf("pop failed: %w", contract.MarkUnreachable(err))})
	}

	j.Set.messages.retryAt = time.Now().Add(d.timing.FailureRetry)
	time.AfterFunc(d.timing.FailureRetry, func() {
		d.mu.Lock()
		d.serveAndUnlock(j.Set)
	})
}

// serveAfterRound passes on what a round found to the pops that wait for its group.
func (d *Dispatcher) serveAfterRound(event *delivery.Event) {
	d.mu.Lock()
	s := d.sets[setKey{event.Group.Queue, event.Group.ID}]
	if s == nil || s.history != event.Group.History {
		d.mu.Unlock()
		return
	}

	for id, wait := range event.Postponed {
		d.postpone(s, id, wait)
	}
	for _, id := range event.Ready {
		if e := s.entries[id]; e != nil {
			d.tell(s, e.partition.Name)
		} else {
			s.messages.stale = true
		}
	}
	if event.Wake > 0 {
		d.wakeIn(s, event.Wake)
	}
	s.messages.unhinted = !d.hasMesh && event.Group.HasOpen()
	s.messages.stale = s.messages.stale || event.Available
	d.serveAndUnlock(s)
}

// postpone offers a partition to the feed again after the wait. It is called with mu held.
func (d *Dispatcher) postpone(s *ReadySet, partition int64, wait time.Duration) {
	if e := s.entries[partition]; e != nil {
		d.retryIn(e, delayed, wait)
		return
	}

	// The entry has been pruned.
	time.AfterFunc(wait, func() {
		d.mu.Lock()
		s.messages.feed.Offer(partition)
		s.messages.stale = true
		d.serveAndUnlock(s)
	})
}

// serveIn calls fire after the wait and then dispatches, unless the timer fires sooner. Both are called with mu held.
func (d *Dispatcher) serveIn(s *ReadySet, t *setTimer, wait time.Duration, fire func()) {
	at := time.Now().Add(wait)
	if s.gone || !t.at.IsZero() && !t.at.After(at) {
		return
	}

	t.stop()
	t.at = at
	t.timer = time.AfterFunc(wait, func() {
		d.mu.Lock()
		t.at = time.Time{}
		fire()
		d.serveAndUnlock(s)
	})
}
