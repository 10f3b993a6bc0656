package pop

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/ack"
	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch"
	"waggle/broker/wireid"
	"waggle/internal/domain/grant"
)

// AckAndPop is Ack for the request's tenant, followed by Pop. The results are valid whatever becomes of the pop. If an
// ack has failed, the pop does not wait: the consumer must be able to retry the ack within its lease. With key or
// message delivery, both usually share one transaction.
func (svc *Service) AckAndPop(ctx context.Context, group string, items []ack.AckItem, next contract.PopRequest,
) ([]ack.AckResult, *PopAnswer, error) {
	req := dispatch.Request{PopRequest: next}
	popping, cancel := context.WithCancel(ctx)
	defer cancel()

	var early earlyPop
	var submit func()
	if svc.sharesRound(items, &req) {
		submit = sync.OnceFunc(func() { early.start(popping, svc, req) })
	}
	results := svc.acks.AckWith(ctx, req.Tenant, group, items, submit)
	if len(results) > 0 && results[0].Cause.Reason == grant.Reason && early.done == nil {
		return results, nil, nil
	}

	if req.Wait && slices.ContainsFunc(results, func(r ack.AckResult) bool { return r.Cause.Reason != "" }) {
		req.Wait = false
		cancel()
	}
	if early.done != nil {
		<-early.done
		if early.panicked != nil {
			panic(early.panicked)
		}
		if early.err == nil || popping.Err() == nil {
			return results, early.answer, early.err
		}
	}
	if err := ctx.Err(); err != nil {
		return results, nil, err
	}

	answer, err := svc.pop(ctx, req)
	return results, answer, err
}

// sharesRound reports whether all acks are for the pop's group, and that uses key or message delivery.
func (svc *Service) sharesRound(items []ack.AckItem, req *dispatch.Request) bool {
	q := svc.catalog.Cached(catalog.QueueKey{Tenant: req.Tenant, Name: req.Queue})
	if q == nil || req.Mode() == contract.PerPartition || req.Discovery || req.AutoAck || svc.dispatcher.PopsPaused() {
		return false
	}
	s := svc.dispatcher.FindRegistered(q, cmp.Or(req.Group, contract.QueueMode))
	if !s.Serves(req.Mode()) {
		return false
	}

	for i := range items {
		if i > 0 && items[i].Lease == items[i-1].Lease {
			continue
		}
		lease, _ := uuid.Parse(items[i].Lease) // an invalid one names no group
		if id, ok := wireid.ParseGroupLease(lease); !ok || id != s.GroupID() {
			return false
		}
	}
	return true
}

// earlyPop is a pop that begins while its acks wait for their round.
type earlyPop struct {
	// done is nil until the pop has begun, and closed once the other fields are set.
	done   chan struct{}
	answer *PopAnswer
	err    error
	// panicked is raised again on the goroutine of the request, whose server recovers from it.
	panicked any
}

// start returns once the pop has submitted its claim, or has none to submit.
func (p *earlyPop) start(ctx context.Context, svc *Service, req dispatch.Request) {
	req.Submitted = make(chan struct{}, 1)
	p.done = make(chan struct{})
	go func() {
		defer close(p.done)
		defer func() { p.panicked = recover() }()
		p.answer, p.err = svc.pop(ctx, req)
	}()

	select {
	case <-req.Submitted:
	case <-p.done:
	case <-time.After(svc.timing.ClaimWait):
	}
}
