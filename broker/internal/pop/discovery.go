package pop

import (
	"context"
	"errors"
	"time"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch"
	"waggle/internal/domain/grant"
	"waggle/pg"
)

// discover opens the sets of all queues of the namespace and task. There may be none: then the call waits for one.
func (svc *Service) discover(ctx context.Context, call *dispatch.Call) ([]*dispatch.ReadySet, error) {
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()
	req := call.Request()
	for _, text := range []**string{&req.Namespace, &req.Task} {
		if *text != nil {
			storable := contract.CleanText(**text)
			*text = &storable
		}
	}
	before := svc.catalog.Generation()
	rows, err := svc.db.DiscoverQueues(ctx, pg.Discovery{Tenant: req.Tenant, Namespace: req.Namespace, Task: req.Task})
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	call.Discovered(pg.Fingerprint(rows))
	patience := time.Now().Add(svc.timing.DiscoveryRegister)
	var sets []*dispatch.ReadySet
	var slow func() (*dispatch.ReadySet, error)
	access := grant.From(ctx)
	for _, row := range rows {
		if !access.Allows(grant.ToConsume(row.Name, req.Group)) {
			continue
		}
		q, req := svc.catalog.Store(pg.HistoryOf(ctx), row.Queue, before), *call.Request()
		if q.CreatedAt.After(call.Arrived()) {
			svc.startBefore(&req)
		}
		if req.RegisterBy = time.Now().Add(svc.timing.DiscoveryRegister / 20); patience.After(req.RegisterBy) {
			req.RegisterBy = patience
		}
		registrations := q.Activity.Registrations()
		set, err := svc.openGroup(ctx, q, req)
		switch {
		case errors.Is(err, contract.ErrGone):
		case errors.Is(err, contract.ErrRegistering): // the queue is large, or locked
			call.LeaveOut(q, registrations)
			req.RegisterBy = time.Time{}
			slow = func() (*dispatch.ReadySet, error) { return svc.openGroup(ctx, q, req) }
		case err != nil:
			return nil, err
		default:
			sets = append(sets, set)
		}
	}
	if len(sets) == 0 && slow != nil { // there is nothing else to wait for
		set, err := slow()
		return []*dispatch.ReadySet{set}, err
	}
	return sets, nil
}
