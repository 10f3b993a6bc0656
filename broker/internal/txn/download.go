package txn

import (
	"context"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/download"
)

// bodyFetcher is the error of an attempt that can succeed once Fetch has downloaded bodies.
type bodyFetcher interface {
	error
	Fetch(ctx context.Context) error
}

// fetch downloads bodies between two attempts. Meanwhile, other pushes may use the bundle's admission capacity.
func (u *bundle) fetch(ctx context.Context, absent bodyFetcher) error {
	downloading, cancel := context.WithTimeout(ctx, u.svc.timing.Download)
	defer cancel()
	if u.room == nil {
		return absent.Fetch(downloading)
	}

	size := u.room.Size()
	u.room.Release()
	if err := absent.Fetch(downloading); err != nil {
		return err
	}
	if !u.svc.commits.Readmit(ctx, u.room, size) {
		return &contract.Rollback{Reason: contract.ReasonDatabase, Text: overloadedText, Cause: contract.ErrOverloaded}
	}
	return nil
}

// pendingBodies is the error for bodies that a bundle's acks with key or message delivery have asked for.
type pendingBodies struct {
	error
	wait *download.Wait
}

// Fetch waits until the bundle should run again.
func (p pendingBodies) Fetch(context.Context) error {
	if !p.wait.Await() {
		return p.error
	}
	return nil
}
