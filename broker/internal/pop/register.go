package pop

import (
	"context"
	"errors"
	"fmt"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch"
	"waggle/pg"
)

// register stores where the group starts, and its policy. It goes on when its caller has left, who finds the group
// there when he comes again; all who come meanwhile wait for the same.
func (svc *Service) register(ctx context.Context, q *catalog.Queue, req dispatch.Request) (pg.Group, error) {
	start, conflates := svc.StartOf(&req.PopRequest, req.Pinned), req.Conflates()
	key := fmt.Sprint(q.History, q.ID, conflates, req.Mode(), ":", req.Group)
	done := svc.registering.DoChan(key, func() (any, error) {
		ctx, cancel := context.WithTimeout(pg.InHistory(svc.tasks.Context(), q.History), svc.timing.Register)
		defer cancel()
		asked, at, known := time.Now(), time.UnixMicro(svc.clock.Micros()), svc.clock.HasReading()
		var group pg.Group
		err := svc.slots.ForRegistration(ctx, q.Activity, func() (err error) {
			// What was pushed while it waited for its turn is new, too.
			if start.Mode == pg.StartNew && time.Since(asked) > svc.timing.RegisterDelay && known {
				start = pg.Start{Mode: pg.StartFrom, At: at}
			}
			switch {
			case req.Mode() != contract.PerPartition:
				group, err = svc.ChooseMode(ctx, q, req.Group, req.Mode(), start)
			case conflates:
				group, err = svc.db.RegisterConflating(ctx, q.ID, req.Group, start)
			default:
				group, err = svc.db.RegisterGroup(ctx, q.ID, req.Group, start)
			}
			return err
		})
		return group, err
	})
	var late <-chan time.Time
	if !req.RegisterBy.IsZero() {
		timer := time.NewTimer(time.Until(req.RegisterBy))
		defer timer.Stop()
		late = timer.C
	}
	select {
	case <-late:
		return pg.Group{}, contract.ErrRegistering
	case registered := <-done:
		return registered.Val.(pg.Group), registered.Err
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return pg.Group{}, contract.ErrRegistering
		}
		return pg.Group{}, context.Cause(ctx)
	}
}

// checkDelivery refuses a mode that cannot be served.
func checkDelivery(req *dispatch.Request) error {
	switch {
	case req.Mode() == contract.PerPartition:
		return nil
	case !contract.ValidDelivery(req.Mode()):
		return contract.ErrInvalidDelivery
	case req.Conflates():
		return contract.InvalidSetting("conflation", "needs partition delivery")
	}
	return nil
}

// matchGroup lets a pop select the mode and the start of a group that has none, and refuses a pop in another mode.
func (svc *Service) matchGroup(
	ctx context.Context, q *catalog.Queue, req dispatch.Request, group pg.Group,
) (pg.Group, error) {
	group, err := svc.matchMode(ctx, q, req, group)
	if err != nil || !group.Start.Provisional {
		return group, err
	}

	if svc.dispatcher.Expected(q, req.Group, "") {
		svc.startBefore(&req)
	}
	// The broker's default must not skip what has been pushed for a group that already existed.
	isDefault := req.SubscriptionMode == "" && req.SubscriptionFrom == ""
	start := svc.StartOf(&req.PopRequest, req.Pinned)
	err = svc.slots.ForRegistration(ctx, q.Activity, func() (err error) {
		group, err = svc.db.ChooseStart(ctx, q.ID, req.Group, start, isDefault)
		return err
	})
	if errors.Is(err, pg.ErrNoGroup) {
		return group, contract.ErrGone
	}
	if err != nil {
		return group, err
	}
	return svc.matchMode(ctx, q, req, group) // the mode may have changed meanwhile
}

// matchMode is the part of matchGroup for the mode.
func (svc *Service) matchMode(
	ctx context.Context, q *catalog.Queue, req dispatch.Request, group pg.Group,
) (pg.Group, error) {
	if group.Settings.Delivery == pg.DeliveryUnset {
		err := svc.slots.ForQueue(ctx, q.Activity, func() (err error) {
			group, err = svc.ChooseMode(ctx, q, req.Group, req.Mode(), svc.StartOf(&req.PopRequest, req.Pinned))
			return err
		})
		if err != nil {
			return group, err
		}
	}

	if stored := contract.Delivery(group.Settings.Delivery); stored != req.Mode() {
		return group, &contract.DeliveryMismatchError{
			Queue: q.Name, Group: req.Group, Stored: stored, Requested: req.Mode(),
		}
	}
	return group, nil
}

// ChooseMode registers the group if needed, and gives it the mode unless it has one. It refuses a mode that would
// ignore the group's settings. The caller holds a slot for the queue.
func (svc *Service) ChooseMode(
	ctx context.Context, q *catalog.Queue, group string, mode contract.Delivery, start pg.Start,
) (pg.Group, error) {
	choose := func(settings pg.GroupSettings) (pg.GroupSettings, error) {
		if settings.Delivery != pg.DeliveryUnset {
			return settings, nil
		}

		isForJobs := settings.MaxInFlight > 0 || settings.JobSettings != pg.JobSettings{}
		if isForJobs && mode == contract.PerPartition {
			return settings, &contract.DeliveryMismatchError{Queue: q.Name, Group: group, Requested: mode}
		}
		settings.Delivery = string(mode)
		return settings, nil
	}
	return svc.db.ConfigureGroup(ctx, q.ID, group, start, false, choose)
}
