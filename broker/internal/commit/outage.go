package commit

import (
	"context"
	"errors"
	"time"

	"waggle/pg"
)

// pushContext is the parent context of statements that pushes wait for.
func (svc *Service) pushContext() context.Context {
	if svc.pushesFailFast {
		return pg.FailFast(svc.tasks.Context())
	}
	return svc.tasks.Context()
}

// FailingFast reports whether pushes have stopped waiting for the database while other requests still wait.
func (svc *Service) FailingFast() bool {
	return svc.pushesFailFast && svc.db.Down() && svc.db.HasPatience()
}

// requeueAcks takes the acks out of a flush that could not connect, so that they keep waiting for the database.
func (f *flight) requeueAcks(err error) {
	if len(f.acks) == 0 || errors.Is(err, pg.ErrUnknownOutcome) || !pg.Unreachable(err) || !f.l.svc.FailingFast() {
		return
	}
	time.Sleep(f.l.svc.timing.OutageRetry)
	for _, j := range f.acks {
		f.l.ack(j)
	}
	f.acks = nil
}

// CheckLanes returns an error if the last flush of a lane failed and the flush pool still cannot write. It sends no
// statement while flushes succeed.
func (svc *Service) CheckLanes(ctx context.Context) error {
	for _, l := range svc.lanes {
		if l.failing.Load() {
			return svc.db.CheckFlushWritable(ctx)
		}
	}
	return nil
}
