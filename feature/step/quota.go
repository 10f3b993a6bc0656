package step

import (
	"context"

	"github.com/google/uuid"

	"waggle/feature/step/store"
	"waggle/pg"
	"waggle/pg/leasework"
)

// A quota refuses only a request that would add a row. A retry must learn what became of its first try.

// requireSignalRoom refuses a new signal of a tenant that has reached its quota.
func (s *Service) requireSignalRoom(ctx context.Context, tenant uuid.UUID, signal Signal) error {
	room, err := s.signals.Room(ctx, tenant, 1)
	if err != nil || room > 0 {
		return err
	}

	exists, err := store.HasSignal(ctx, s.env.DB, store.App{Tenant: tenant, Name: signal.App}, signal.Name)
	if err != nil || exists {
		return err
	}
	return errSignalQuota
}

// requireWaitRoom refuses to suspend another job of a tenant that has reached its quota. A job that is cancelled, or
// has a wait that is over, would not stay suspended.
func (s *Service) requireWaitRoom(ctx context.Context, holder Holder, waits []string) error {
	room, err := s.suspended.Room(ctx, holder.Tenant, 1)
	if err != nil || room > 0 {
		return err
	}

	var job leasework.Held
	note := func(_ *pg.BundleTx, held *leasework.Held) error {
		job = *held
		return nil
	}
	err = s.withLease(ctx, holder, leasework.Call{Write: note})
	if err != nil || job.Cancelled {
		return err
	}

	areWaiting, err := store.AreWaiting(ctx, s.env.DB, job.Queue, holder.Key, waits)
	if err != nil || !areWaiting {
		return err
	}
	return errSuspendedQuota
}
