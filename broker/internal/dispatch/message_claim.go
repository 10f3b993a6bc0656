package dispatch

import (
	"errors"
	"math"
	"slices"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/wireid"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/objectread"
	"waggle/pg"
)

// maxPopBytes is the default size limit of a response.
const maxPopBytes = 32 << 20

// messageClaim asks one of the group's rounds for messages.
type messageClaim struct {
	Claim
	mode     *messageMode
	group    *delivery.Group
	request  delivery.Claim
	sequence uint64
	// isFirst is set for the first claim of a set.
	isFirst bool
	// reserved are the partitions that the peers must hear of unless the round takes everything.
	reserved []*catalog.Partition
	// result is set when the round has ended.
	result delivery.Claimed
}

// unreadableClaim has found only tiered bodies that cannot be read. Its call does not fail at once: another of its
// queues may have messages, or a poll may find new ones. It claims in that set again only after news.
type unreadableClaim struct {
	sequence uint64
	err      error
}

// newClaim takes the partition of a pinned call, or nil if that is not known.
func (m *messageMode) newClaim(c *Call, pinned *catalog.Partition) *messageClaim {
	claim := &messageClaim{
		Claim: c.beginClaim(m.set), mode: m, group: m.group(), request: m.requestFor(c, pinned),
		sequence: m.d.nextSequence(), isFirst: m.beginFirstClaim(),
	}
	claim.whole = claim
	claim.Leased = !c.req.AutoAck
	claim.lease = claim.request.Lease

	if !c.req.Pinned {
		claim.request.OnlyAppended = m.lines[c.lineName()].emptied >= max(m.foreignNews, m.askedAt(c))
		claim.reserved = m.reservations.beginClaim(c)
	}
	return claim
}

func (m *messageMode) requestFor(c *Call, pinned *catalog.Partition) delivery.Claim {
	s, req := m.set, &c.req
	request := delivery.Claim{
		Feed: m.feed, FeedIsPartial: s.awaitsFirstPage() && s.group.Registered, Keyed: m.kind == contract.PerKey,
		Lease: wireid.GroupLease(s.key.group), AutoAck: req.AutoAck, Tasks: taskinfo.Set(req.Tasks),
		LeaseTime: time.Duration(min(req.LeaseSeconds, math.MaxInt32)) * time.Second,
		Batch:     req.Batch, PerKey: max(req.PerKey, 1), MaxBytes: maxPopBytes,
		Abandoned: &c.withdrawn, Arrived: c.arrived, Deadline: c.downloadDeadline(), WaitsOnce: len(c.sets) > 1,
	}
	req.Receive.shape(&request)
	if req.MaxBytes > 0 {
		request.MaxBytes = min(req.MaxBytes, maxPopBytes)
	}

	switch {
	case pinned != nil:
		request.Partition = pinned.ID
	case req.Pinned:
		request.Batch = 0 // the round still checks that the group exists and has this mode
	case !req.PartitionsDefault:
		request.Partitions = req.Partitions
	}
	return request
}

// downloadDeadline returns when the call's claims stop waiting for the object store.
func (c *Call) downloadDeadline() time.Time {
	timing := c.dispatcher.timing
	if c.req.Wait {
		return c.arrived.Add(c.req.Timeout).Add(timing.Grace - timing.DownloadMargin)
	}
	return c.arrived.Add(timing.Database - timing.DownloadMargin)
}

func (claim *messageClaim) submit() { claim.group.Claim(&claim.request, claim.ended) }

func (claim *messageClaim) giveBack([]pg.Claiming) {
	claim.mode.d.giveBack.Messages(claim.group.GroupRef, claim.lease)
}

// missed lets the call wait on as if the claim had not been made.
func (claim *messageClaim) missed() {
	claim.ended(delivery.Claimed{Incomplete: true, Drained: true}, nil)
}

// ended takes the result of the round. It takes the lock itself.
func (claim *messageClaim) ended(result delivery.Claimed, err error) {
	claim.mode.d.mu.Lock()
	defer claim.mode.d.unlock()
	claim.apply(result, err)
}

// apply ends the call or lets it wait on, and makes the claims that follow.
func (claim *messageClaim) apply(result delivery.Claimed, err error) {
	m, c := claim.mode, claim.Call
	claim.result = result
	if err == nil && len(result.Messages) == 0 && result.Unreadable != nil {
		err = result.Unreadable
	}

	wasInLine := c.phase.isInLine()
	isUnwanted := err == nil && len(result.Messages) > 0 && c.phase == finished
	if isUnwanted || errors.Is(err, pg.ErrUnknownOutcome) {
		claim.GiveBack(nil)
	}

	delete(c.message.unreadable, m)
	if err != nil {
		claim.applyFailure(err)
	} else {
		claim.applyResult()
	}
	m.awaitsPage = m.awaitsPage || result.AwaitsFeed
	if !c.req.Pinned {
		m.endReservingClaim(claim)
	}
	c.apply(claimEnded)
	c.failIfOnlyUnreadable()

	if wasInLine {
		c.considerSetsAfter(m.set)
	}
	if claim.isFirst {
		m.endFirstClaim()
	}
	m.consider(c)
	m.set.dispatch()
}

func (claim *messageClaim) applyResult() {
	m, c, result := claim.mode, claim.Call, &claim.result
	isOutOfScanTime := c.phase.isOverdue() && time.Since(c.arrived) > m.d.timing.Scan

	hasLeftNothing := false
	switch {
	case len(result.Messages) > 0:
		hasLeftNothing = result.Drained
		c.finish(Outcome{Claim: &claim.Claim})
	case result.AtLimit && c.req.Receive != nil && !c.req.Wait:
		c.finish(Outcome{err: contract.ErrInFlightLimit})
	case result.Incomplete && result.Skipping && isOutOfScanTime:
		c.finish(Outcome{})
	default:
		hasLeftNothing = !result.Incomplete
	}

	if hasLeftNothing {
		line := m.lines[c.lineName()]
		line.emptied = max(line.emptied, claim.sequence)
		m.lines[c.lineName()] = line
	}
}

func (claim *messageClaim) applyFailure(err error) {
	m, c := claim.mode, claim.Call
	_, isStoreFailure := errors.AsType[*objectread.Error](err)
	_, isUnreadable := errors.AsType[*delivery.UnreadableError](err)

	switch {
	case isStoreFailure:
		if c.message.unreadable == nil {
			c.message.unreadable = map[*messageMode]unreadableClaim{}
		}
		c.message.unreadable[m] = unreadableClaim{sequence: claim.sequence, err: m.d.codec.Report(claim.Queue, err)}
	case errors.Is(err, pg.ErrNoGroup), errors.Is(err, delivery.ErrModeChanged):
		m.set.drop(contract.ErrGone)
	case errors.Is(err, delivery.ErrOptionsChanged):
		c.finish(Outcome{err: contract.ErrQueueChanged})
	case isUnreadable:
		c.finish(Outcome{err: m.d.codec.Report(claim.Queue, err)})
	default:
		mayHaveConsumed := !claim.Leased && errors.Is(err, pg.ErrUnknownOutcome)
		if errors.Is(err, contract.ErrClosed) || mayHaveConsumed || !c.canWaitOutFailure() {
			c.failClaim(err)
		}
		m.retryAt = time.Now().Add(m.d.timing.FailureRetry)
		m.d.after(m.d.timing.FailureRetry, m.set.dispatch)
	}
}

// failIfOnlyUnreadable ends a long poll that has nothing else to try, because no wake announces that the store is back.
func (c *Call) failIfOnlyUnreadable() {
	if len(c.message.unreadable) == 0 || !c.req.Wait || c.isOwedClaim() {
		return
	}
	for _, claim := range c.message.unreadable {
		c.finish(Outcome{err: claim.err}) // the first one counts
	}
}

// considerSetsAfter gives the other queues of a discovery their turn, starting with the next, so that a busy or slow
// one cannot keep the call from them.
func (c *Call) considerSetsAfter(current *ReadySet) {
	index := slices.Index(c.sets, current)
	for step := 1; step < len(c.sets); step++ {
		s := c.sets[(index+step)%len(c.sets)]
		s.mode.consider(c)
		s.dispatch()
	}
}

// attachedClaim connects a claim that is sent with the commit of a flush to its call.
type attachedClaim struct {
	*delivery.AttachedClaim
	claim *messageClaim
}

// End implements commit.AttachedClaim.
func (a *attachedClaim) End(result *pg.Flushed, err error) (group int64, hasLeased bool) {
	claim := a.claim
	group = claim.Set.key.group
	if err == nil && result.Extended && a.Leased() {
		claim.mode.d.tasks.Go(func() { a.AttachedClaim.End(claim.ended) })
		return group, true
	}

	claim.missed()
	if err == nil && result.Recovered || errors.Is(err, pg.ErrUnknownOutcome) {
		claim.GiveBack(nil)
	}
	return group, false
}
