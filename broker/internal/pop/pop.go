package pop

import (
	"cmp"
	"context"
	"errors"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/codec"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/dispatch"
	"waggle/internal/domain/tally"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

// Pop leases messages, or waits for some with Wait. A nil answer means that a database read which began after the call
// found none, or that the pop was paused, drained, or out of time to filter messages or register its group. If ctx ends
// during an AutoAck claim, Pop waits for that claim and returns its messages.
func (svc *Service) Pop(ctx context.Context, req contract.PopRequest) (*PopAnswer, error) {
	return svc.pop(ctx, dispatch.Request{PopRequest: req})
}

// Receive is Pop on the terms of an SQS receive. It also returns the claim, which has each message's delivery history.
// Both are nil if there are no messages.
func (svc *Service) Receive(
	ctx context.Context, req contract.PopRequest, terms dispatch.ReceiveTerms,
) (*PopAnswer, *delivery.Claimed, error) {
	answer, err := svc.pop(ctx, dispatch.Request{PopRequest: req, Receive: &terms})
	if err != nil || answer.empty() {
		return nil, nil, err
	}
	return answer, answer.handed.claimed, nil
}

func (svc *Service) pop(ctx context.Context, req dispatch.Request) (answer *PopAnswer, err error) {
	arrived := time.Now()
	if req.Group == "" {
		req.Group = contract.QueueMode
	}
	req.Batch = min(max(req.Batch, 1), dispatch.MaxBatch)
	if err := checkDelivery(&req); err != nil {
		svc.metrics.popped(nil, err)
		return nil, err
	}

	svc.metrics.popArrived(req.Pinned)
	defer func() { svc.dispatcher.EndExpecting(&req, answer.empty()) }()
	return svc.popWithRetries(ctx, &req, arrived)
}

func (svc *Service) popWithRetries(ctx context.Context, req *dispatch.Request, arrived time.Time) (*PopAnswer, error) {
	deadline := arrived.Add(req.Timeout)
	var outageBegan time.Time
	// unreadable replaces an empty response, which would only mean that another pop is trying the partition.
	var unreadable error

	for attempts := 0; attempts < MaxAttempts; {
		if !svc.dispatcher.AwaitResume(ctx, req.Wait, deadline) {
			svc.metrics.popped(nil, ctx.Err())
			return svc.paused(*req), ctx.Err()
		}

		answer, err := svc.popOnce(pg.InHistory(ctx, svc.db.CurrentHistory()), req, arrived, deadline)
		if stall, ok := errors.AsType[*stalledError](err); ok && !req.Wait && !codec.IsDownloading(stall.failure) {
			unreadable = stall.failure
		}
		if unreadable != nil && err == nil && answer.empty() {
			return svc.respond(req, nil, unreadable)
		}

		last := svc.describe(req, answer, err, arrived)
		if !outageBegan.IsZero() {
			last.outage = time.Since(outageBegan)
		}
		switch last.next(svc.timing) {
		case respond:
			return svc.respond(req, answer, err)
		case respondEmpty:
			return svc.respond(req, svc.nothing(*req, nil), nil)
		case retryCounted:
			attempts++
		case retryUncounted:
		case awaitDatabase:
			outageBegan = cmp.Or(outageBegan, time.Now())
			if retry.Sleep(ctx, svc.timing.OutageRetry) != nil {
				return svc.respond(req, answer, err)
			}
		}
	}
	return svc.respond(req, nil, errors.New("queue or consumer group changed on every attempt"))
}

func (svc *Service) describe(req *dispatch.Request, answer *PopAnswer, err error, arrived time.Time) attempt {
	a := attempt{
		request: &req.PopRequest, err: err, isEmpty: answer.empty(), elapsed: time.Since(arrived),
		isPaused: svc.dispatcher.PopsPaused(),
	}
	if err != nil {
		a.isDraining = svc.dispatcher.Draining()
		a.isDatabaseSilent = svc.db.SilentTooLong()
		a.waitsOutOutages = svc.db.HasPatience()
	}
	return a
}

// respond counts the result of a pop, and returns it.
func (svc *Service) respond(req *dispatch.Request, answer *PopAnswer, err error) (*PopAnswer, error) {
	if errors.Is(err, contract.ErrQueueChanged) { // not a failure: the caller asks again
		return nil, err
	}

	svc.metrics.popped(answer, err)
	if answer == nil && err == nil && !req.Discovery {
		if q := svc.catalog.Cached(catalog.QueueKey{Tenant: req.Tenant, Name: req.Queue}); q != nil {
			q.Activity.CountEmptyPop()
		}
	}
	return answer, err
}

// popOnce may change where the request starts, for the case that the call begins anew.
func (svc *Service) popOnce(
	ctx context.Context, req *dispatch.Request, arrived, deadline time.Time,
) (*PopAnswer, error) {
	call := dispatch.NewCall(*req, arrived, svc.spans.Of(ctx))
	var sets []*dispatch.ReadySet
	var err error
	switch {
	case !contract.ValidName(req.Queue), !contract.ValidName(req.Partition), !contract.ValidName(req.Group):
		err = contract.ErrName
	case req.Receive != nil:
		sets, err = svc.openWithin(ctx, req)
	case req.Discovery:
		if sets, err = svc.discover(ctx, call); err == nil {
			svc.dispatcher.Expect(req, call)
		}
	case req.Pinned:
		sets, err = svc.pin(ctx, call, req, deadline)
	default:
		sets, err = svc.openQueue(ctx, *req)
	}
	if err != nil {
		return nil, err
	}
	if len(sets) == 0 && !req.Discovery {
		return svc.nothing(*req, sets), nil
	}
	if !req.Discovery {
		visit := svc.tally.Enter(tally.Group{Queue: sets[0].QueueID(), Name: req.Group},
			contract.WorkerOf(&req.Consumer))
		defer visit.Leave()
	}
	if replay, err := svc.popReplay(ctx, call, sets); replay != nil || err != nil {
		return replay, err
	}
	outcome, err := svc.dispatcher.Serve(ctx, call, sets, deadline)
	if errors.Is(err, contract.ErrGone) || call.Displaced() {
		svc.dispatcher.Expect(req, call, sets...) // another queue may have taken the place of the one it waited for
	}
	switch {
	case err != nil:
		return nil, err
	case outcome.Claim == nil && call.HasLeftOut() && !req.Wait && !svc.dispatcher.PopsPaused():
		return nil, contract.ErrRegistering // there may be something in the queues that are left out
	case outcome.Claim == nil:
		return svc.nothing(*req, sets), nil
	}

	if !outcome.Claim.Leased { // the messages are consumed, so a cancellation must not stop their read
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), svc.timing.ConsumedRead)
		defer cancel()
	}
	return svc.Deliver(ctx, outcome)
}

// Deliver returns the messages of a committed claim. If that fails, it gives the lease back.
func (svc *Service) Deliver(ctx context.Context, outcome dispatch.Outcome) (*PopAnswer, error) {
	answer, err := svc.answer(pg.InHistory(ctx, outcome.Claim.Queue.History), outcome)
	if (contract.IsUnavailable(err) || pg.HistoryEnded(err)) && !outcome.Claim.Leased {
		// The messages are consumed, so the call must not look as if nothing had happened.
		return nil, contract.ErrResponseLost
	}
	if err != nil {
		outcome.Claim.GiveBack(outcome.Results)
		return nil, err
	}
	if answer == nil {
		return nil, contract.ErrRetry
	}
	answer.Waited = outcome.Claim.Waited
	linkPushes(svc.spans, svc.spans.Of(ctx), outcome, answer)
	return answer, nil
}

// openQueue finds or makes the queue and registers the group at its first pop.
func (svc *Service) openQueue(ctx context.Context, req dispatch.Request) ([]*dispatch.ReadySet, error) {
	key := catalog.QueueKey{Tenant: req.Tenant, Name: req.Queue}
	if q := svc.catalog.Cached(key); q != nil {
		if s := svc.dispatcher.FindRegistered(q, req.Group); s.Serves(req.Mode()) {
			return []*dispatch.ReadySet{s}, nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()
	q, err := svc.ensureQueue(ctx, key)
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	if q == nil {
		return nil, contract.ErrGone
	}
	set, err := svc.openGroup(ctx, q, req)
	if err != nil {
		return nil, err
	}
	return []*dispatch.ReadySet{set}, nil
}

func (svc *Service) ensureQueue(ctx context.Context, key catalog.QueueKey) (*catalog.Queue, error) {
	q, err := svc.catalog.FindShared(ctx, key)
	if q != nil || err != nil {
		return q, err
	}
	queues, err := svc.catalog.Ensure(ctx, []catalog.QueueKey{key})
	return queues[key], err
}

func (svc *Service) openGroup(ctx context.Context, q *catalog.Queue, req dispatch.Request) (*dispatch.ReadySet, error) {
	if s := svc.dispatcher.FindRegistered(q, req.Group); s.Serves(req.Mode()) {
		return s, nil
	}
	ctx = pg.OneHistory(ctx)
	group, found, err := svc.groups.find(ctx, q, req.Group)
	if err == nil && group.Registered && group.Start.Mode == pg.StartNew {
		err = svc.groups.settle(ctx) // if a failover lost the registration, the next one would start later
	}
	if err == nil && !found {
		err = svc.limits.Admit(ctx, q.Tenant, pg.TenantCounts{Groups: 1})
	}
	if err == nil && !group.Registered {
		if svc.dispatcher.Expected(q, req.Group, "") {
			svc.startBefore(&req)
		}
		group, err = svc.register(ctx, q, req)
	}
	if err == nil {
		group, err = svc.matchGroup(ctx, q, req, group)
	}
	if errors.Is(err, pg.ErrNoQueue) {
		svc.catalog.Evict(q)
		return nil, contract.ErrGone
	}
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	return svc.dispatcher.Open(q, req.Group, group)
}

// pin finds the queue and the partition of a pinned pop, which makes neither; with Wait it waits for the queue. No
// sets mean that there was none.
func (svc *Service) pin(
	ctx context.Context, call *dispatch.Call, req *dispatch.Request, deadline time.Time,
) ([]*dispatch.ReadySet, error) {
	setup, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()

	key := catalog.QueueKey{Tenant: req.Tenant, Name: req.Queue}
	q, err := svc.catalog.FindShared(setup, key)
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	if q == nil {
		svc.startBefore(req)
		svc.dispatcher.Expect(req, call)
		if !req.Wait || !svc.dispatcher.AwaitQueue(ctx, key, deadline) {
			return nil, ctx.Err()
		}
		return nil, dispatch.ErrQueueAppeared
	}
	set, err := svc.pinnedSet(setup, q, *req)
	if err != nil {
		return nil, err
	}
	p, err := svc.catalog.FindPartitionShared(setup, catalog.PartitionKey{QueueID: q.ID, Name: req.Partition})
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	if p != nil {
		// Whatever is remembered, the claim itself is the look at the database.
		set.Probe(p)
	} else {
		svc.startBefore(req)
	}
	call.StartAt(svc.StartOf(&req.PopRequest, true))
	return []*dispatch.ReadySet{set}, nil
}

// startBefore is for a pop that came before the queue or partition was there: all that will be in it is new to the
// group.
func (svc *Service) startBefore(req *dispatch.Request) {
	if svc.StartOf(&req.PopRequest, req.Pinned).Mode == pg.StartNew {
		req.SubscriptionMode, req.SubscriptionFrom = "all", ""
	}
}

// pinnedSet is the set of a group that pops a single partition, which registers the group only with conflation,
// or with key or message delivery.
func (svc *Service) pinnedSet(ctx context.Context, q *catalog.Queue, req dispatch.Request) (*dispatch.ReadySet, error) {
	if req.Conflates() || req.Mode() != contract.PerPartition {
		return svc.openGroup(ctx, q, req)
	}
	if set := svc.dispatcher.Find(q, req.Group); set.Serves(contract.PerPartition) {
		return set, nil
	}
	return svc.openPinned(ctx, q, req)
}

func (svc *Service) openPinned(
	ctx context.Context, q *catalog.Queue, req dispatch.Request,
) (*dispatch.ReadySet, error) {
	name := req.Group
	group, found, err := svc.groups.find(ctx, q, name)
	if err == nil && !found {
		if err = svc.limits.Admit(ctx, q.Tenant, pg.TenantCounts{Groups: 1}); err == nil {
			err = svc.slots.ForQueue(ctx, q.Activity, func() (err error) {
				group, err = svc.db.PinGroup(ctx, q.ID, name)
				return err
			})
		}
	}
	if err == nil {
		group, err = svc.matchGroup(ctx, q, req, group)
	}
	if errors.Is(err, pg.ErrNoQueue) {
		svc.catalog.Evict(q)
		return nil, contract.ErrGone
	}
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	set, err := svc.dispatcher.Open(q, name, group)
	if err != nil {
		return nil, err
	}
	// The claim to come is the first read; looks must find what comes after it.
	if err := svc.dispatcher.StartPolling(ctx); err != nil {
		return nil, contract.ReadFailure(err)
	}
	return set, nil
}

// openWithin is openQueue for a receive.
func (svc *Service) openWithin(ctx context.Context, req *dispatch.Request) ([]*dispatch.ReadySet, error) {
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()

	q := req.Receive.Queue
	err := svc.catalog.CheckCurrent(ctx, q)
	if errors.Is(err, contract.ErrQueueChanged) {
		return nil, err
	}
	if err != nil {
		return nil, contract.ReadFailure(err)
	}

	set, err := svc.openGroup(ctx, q, *req)
	if err != nil {
		return nil, err
	}
	return []*dispatch.ReadySet{set}, nil
}
