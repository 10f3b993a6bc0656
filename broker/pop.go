package broker

import (
	"context"
	"errors"
	"time"

	"waggle/internal/domain/tally"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

const (
	maxPopRecords = 10000
	// maxBeginnings bounds how often a call may begin anew because queues and groups change under it.
	maxBeginnings = 50
	// consumedReadTimeout covers the reads after an autoAck claim: one from PostgreSQL and one from the object store.
	consumedReadTimeout = 2 * dbTimeout
)

var (
	// errAgain begins a call anew: what it claimed had been emptied meanwhile.
	errAgain = errors.New("claimed records no longer exist")
	// errAppeared begins a call anew because there is a queue that it waited for.
	errAppeared = errors.New("queue was created during the pop")
)

// Pop claims messages, or waits for some with Wait. A nil answer means that there was nothing: no such answer is
// given without a look at the database that began after the call. If ctx ends during an AutoAck claim, Pop waits for
// that claim and returns its messages.
func (b *Broker) Pop(ctx context.Context, req PopRequest) (answer *PopAnswer, err error) {
	arrived := time.Now()
	if req.Group == "" {
		req.Group = QueueMode
	}
	req.Batch = min(max(req.Batch, 1), maxPopRecords)
	if err := b.checkDelivery(ctx, &req); err != nil {
		b.metrics.popped(nil, err)
		return nil, err
	}
	deadline := arrived.Add(req.Timeout)
	patience := arrived.Add(dbTimeout)
	if req.Wait {
		patience = deadline.Add(latePatience)
	}
	b.metrics.batching.popArrived(req.Pinned)
	defer func() { b.watch.expectNoMore(&req, answer) }()
	var unreadable error
	var away time.Time // since when the database is
	for beginnings := 0; beginnings < maxBeginnings; beginnings++ {
		if !b.watch.sitOut(ctx, req.Wait, deadline) {
			b.metrics.popped(nil, ctx.Err())
			return b.paused(req), ctx.Err()
		}
		answer, err = b.popOnce(pg.InHistory(ctx, b.db.CurrentHistory()), &req, arrived, deadline)
		stall, hasStalled := errors.AsType[*stalledError](err)
		switch {
		case hasStalled && b.keepsSkipping(&req, arrived):
			if !req.Wait && !isDownloading(stall.failure) {
				unreadable = stall.failure
			}
			beginnings--
			continue
		case unreadable != nil && err == nil && answer.empty(): // another pop is trying the partition
			answer, err = nil, unreadable
		case errors.Is(err, errAppeared), errors.Is(err, errOnlyPoison), errors.Is(err, errOverRate),
			errors.Is(err, errReplayDue), errors.Is(err, errOnlySkipped) && b.keepsSkipping(&req, arrived):
			beginnings--
			continue
		case errors.Is(err, ErrQueueChanged): // not a failure: the caller asks again
			return nil, err
		case errors.Is(err, errOnlySkipped):
			answer, err = b.nothing(req, nil), nil
		case errors.Is(err, errGone) && req.Discovery && req.Wait: // somebody deletes queues of the namespace
			beginnings--
			continue
		case errors.Is(err, errGone) || errors.Is(err, errAgain) || pg.HistoryEnded(err):
			continue
		case errors.Is(err, errRegistering) && req.Discovery && !req.Wait && time.Since(arrived) < dbTimeout-2*registerPatience:
			beginnings-- // it has waited for a second
			continue
		case errors.Is(err, errRegistering) && req.Wait:
			if time.Until(deadline) > dbTimeout && !b.watch.isDraining() {
				beginnings--
				continue
			}
			answer, err = b.nothing(req, nil), nil // its client asks again
		case b.waitsForDatabase(&req, err) && rideOut(ctx, err, &away, patience):
			beginnings--
			continue
		case answer.empty() && err == nil && req.Wait && b.PopsPaused():
			continue // it was let go to sit this out
		}
		b.metrics.popped(answer, err)
		if answer == nil && err == nil && !req.Discovery {
			if q := b.catalog.cached(queueKey{req.Tenant, req.Queue}); q != nil {
				q.activity.empty()
			}
		}
		return answer, err
	}
	err = errors.New("queue or consumer group changed on every attempt")
	b.metrics.popped(nil, err)
	return nil, err
}

// waitsForDatabase reports whether a failed pop may try again while the database is unavailable.
func (b *Broker) waitsForDatabase(req *PopRequest, err error) bool {
	if req.Wait {
		return !b.db.SilentTooLong()
	}
	return pg.Unreachable(err) && b.db.HasPatience()
}

// awayPause is how long a pop leaves a database that is away alone.
const awayPause = 100 * time.Millisecond

// rideOut has a pop wait for a database that is away, for dbTimeout at most and not beyond the given time. It tells whether to try again.
func rideOut(ctx context.Context, err error, since *time.Time, until time.Time) bool {
	var away *unavailableError
	if !errors.As(err, &away) || errors.Is(err, pg.ErrFloor) {
		return false
	}
	now := time.Now()
	if since.IsZero() {
		*since = now
	}
	if now.Sub(*since) > dbTimeout || now.After(until) {
		return false
	}
	return retry.Sleep(ctx, awayPause) == nil
}

// popOnce may change where the request starts, for the case that the call begins anew.
func (b *Broker) popOnce(ctx context.Context, req *PopRequest, arrived, deadline time.Time) (*PopAnswer, error) {
	call := newPopCall(*req, arrived)
	call.span = b.spans.of(ctx)
	var sets []*readySet
	var err error
	switch {
	case !storableName(req.Queue), !storableName(req.Partition), !storableName(req.Group):
		err = errName
	case req.sqs != nil:
		sets, err = b.openWithin(ctx, req)
	case req.Discovery:
		if sets, err = b.discover(ctx, call); err == nil {
			b.watch.expect(req, call)
		}
	case req.Pinned:
		sets, err = b.pin(ctx, call, req, deadline)
	default:
		sets, err = b.openQueue(ctx, *req)
	}
	if err != nil {
		return nil, err
	}
	if len(sets) == 0 && !req.Discovery {
		return b.nothing(*req, sets), nil
	}
	if !req.Discovery {
		visit := b.tally.Enter(tally.Group{Queue: sets[0].key.queue, Name: req.Group}, req.Consumer.worker())
		defer visit.Leave()
	}
	if replay, err := b.popReplay(ctx, call, sets); replay != nil || err != nil {
		return replay, err
	}
	outcome, err := b.watch.serve(ctx, call, sets, deadline)
	if errors.Is(err, errGone) || call.displaced {
		b.watch.expect(req, call, sets...) // another queue may have taken the place of the one it waited for
	}
	switch {
	case err != nil:
		return nil, err
	case outcome.job == nil && len(call.leftOut) > 0 && !req.Wait && !b.PopsPaused():
		return nil, errRegistering // there may be something in the queues that are left out
	case outcome.job == nil:
		return b.nothing(*req, sets), nil
	}

	if !outcome.job.leased { // the messages are consumed, so a cancellation must not stop their read
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), consumedReadTimeout)
		defer cancel()
	}
	return b.deliverClaim(ctx, call, outcome)
}

// deliverClaim returns the messages of a committed claim. If that fails, it gives the lease back.
func (b *Broker) deliverClaim(ctx context.Context, call *popCall, outcome popOutcome) (*PopAnswer, error) {
	answer, err := b.answer(pg.InHistory(ctx, outcome.job.queue.history), outcome)
	_, databaseFailed := errors.AsType[*unavailableError](err)
	if (databaseFailed || pg.HistoryEnded(err)) && !outcome.job.leased {
		return nil, errAnswerLost // the messages are consumed, so the call must not look as if nothing had happened
	}
	if err != nil {
		b.giveBackClaims(outcome.job, outcome.claims)
		return nil, err
	}
	if answer == nil {
		return nil, errAgain
	}
	b.spans.delivered(call.span, outcome, answer)
	return answer, nil
}

// openQueue finds or makes the queue and registers the group at its first pop.
func (b *Broker) openQueue(ctx context.Context, req PopRequest) ([]*readySet, error) {
	key := queueKey{req.Tenant, req.Queue}
	if q := b.catalog.cached(key); q != nil {
		if s := b.watch.findRegistered(q, req.Group); s.serves(req.mode()) {
			return []*readySet{s}, nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()
	queues, err := b.catalog.ensure(ctx, []queueKey{key})
	if err != nil {
		return nil, unavailable(err)
	}
	q := queues[key]
	if q == nil {
		return nil, errGone
	}
	set, err := b.openGroup(ctx, q, req)
	if err != nil {
		return nil, err
	}
	return []*readySet{set}, nil
}

func (b *Broker) openGroup(ctx context.Context, q *queue, req PopRequest) (*readySet, error) {
	if s := b.watch.findRegistered(q, req.Group); s.serves(req.mode()) {
		return s, nil
	}
	ctx, settle := b.db.SettleAfter(ctx)
	group, found, err := b.db.FindGroup(ctx, q.id, req.Group)
	if err == nil && group.Registered && group.Start.Mode == pg.StartNew {
		err = settle() // if a failover lost the registration, the next one would start later
	}
	if err == nil && !found {
		err = b.limits.Admit(ctx, q.tenant, pg.TenantCounts{Groups: 1})
	}
	if err == nil && !group.Registered {
		if b.watch.expected(q, req.Group, "") {
			b.startBefore(&req)
		}
		group, err = b.register(ctx, q, req)
	}
	if err == nil {
		group, err = b.matchMode(ctx, q, req, group)
	}
	if errors.Is(err, pg.ErrNoQueue) {
		b.catalog.outdated(q)
		return nil, errGone
	}
	if err != nil {
		return nil, unavailable(err)
	}
	return b.watch.open(q, req.Group, group)
}

// pin finds the queue and the partition of a pinned pop, which makes neither; with Wait it waits for the queue. No
// sets mean that there was none.
func (b *Broker) pin(ctx context.Context, call *popCall, req *PopRequest, deadline time.Time) ([]*readySet, error) {
	setup, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()
	call.pinnedName = req.Partition
	key := queueKey{req.Tenant, req.Queue}
	q, err := b.catalog.find(setup, key)
	if err != nil {
		return nil, unavailable(err)
	}
	if q == nil {
		b.startBefore(req)
		b.watch.expect(req, call)
		if !req.Wait || !b.watch.awaitQueue(ctx, key, deadline) {
			return nil, ctx.Err()
		}
		return nil, errAppeared
	}
	set, err := b.pinnedSet(setup, q, *req)
	if err != nil {
		return nil, err
	}
	found, err := b.catalog.findPartitions(setup, []partitionKey{{q.id, req.Partition}})
	if err != nil {
		return nil, unavailable(err)
	}
	if p := found[partitionKey{q.id, req.Partition}]; p != nil {
		// Whatever is remembered, the claim itself is the look at the database.
		b.watch.suspectOne(set, p)
	} else {
		b.startBefore(req)
	}
	call.start = b.start(*req, true)
	return []*readySet{set}, nil
}

// startBefore is for a pop that came before the queue or partition was there: all that will be in it is new to the group.
func (b *Broker) startBefore(req *PopRequest) {
	if b.start(*req, req.Pinned).Mode == pg.StartNew {
		req.SubscriptionMode, req.SubscriptionFrom = "all", ""
	}
}

// pinnedSet is the set of a group that pops a single partition, which registers the group only with conflation,
// or with key or message delivery.
func (b *Broker) pinnedSet(ctx context.Context, q *queue, req PopRequest) (*readySet, error) {
	if req.conflates() || req.mode() != PerPartition {
		return b.openGroup(ctx, q, req)
	}
	if set := b.watch.find(q, req.Group); set.serves(PerPartition) {
		return set, nil
	}
	return b.openPinned(ctx, q, req)
}

func (b *Broker) openPinned(ctx context.Context, q *queue, req PopRequest) (*readySet, error) {
	name := req.Group
	group, found, err := b.db.FindGroup(ctx, q.id, name)
	if err == nil && !found {
		if err = b.limits.Admit(ctx, q.tenant, pg.TenantCounts{Groups: 1}); err == nil {
			err = b.inTurn(ctx, q.activity, func() (err error) {
				group, err = b.db.PinGroup(ctx, q.id, name)
				return err
			})
		}
	}
	if err == nil {
		group, err = b.matchMode(ctx, q, req, group)
	}
	if errors.Is(err, pg.ErrNoQueue) {
		b.catalog.outdated(q)
		return nil, errGone
	}
	if err != nil {
		return nil, unavailable(err)
	}
	set, err := b.watch.open(q, name, group)
	if err != nil {
		return nil, err
	}
	// The claim to come is the first read; looks must find what comes after it.
	if err := b.watch.begin(ctx); err != nil {
		return nil, unavailable(err)
	}
	return set, nil
}

// unavailable marks an error of the database, unless it says something else.
func unavailable(err error) error {
	for _, other := range []error{errGone, errRegistering, errClosed, ErrLimit, context.Canceled} {
		if errors.Is(err, other) {
			return err
		}
	}
	if _, mismatch := errors.AsType[*DeliveryMismatchError](err); mismatch {
		return err
	}
	return Unavailable(err)
}

// PausePops lets no pop have anything, or ends that. Parked pops stay with their clients: an answer at once would only
// make these ask again at once.
func (b *Broker) PausePops(on bool) {
	b.watch.pause(on)
}
