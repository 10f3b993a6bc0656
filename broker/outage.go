package broker

import (
	"context"
	"errors"
	"time"

	"waggle/pg"
)

// outageRetry spaces the attempts of acks and bundles that shared a statement with pushes that failed fast.
const outageRetry = 50 * time.Millisecond

// pushContext is the parent context of statements that pushes wait for.
func (b *Broker) pushContext() context.Context {
	if b.config.PushesFailFast {
		return pg.FailFast(b.ctx)
	}
	return b.ctx
}

// failingFast reports whether pushes have stopped waiting for the database while other requests still wait.
func (b *Broker) failingFast() bool {
	return b.config.PushesFailFast && b.db.Down() && b.db.HasPatience()
}

// requeueAcks takes the acks out of a flush that could not connect, so that they keep waiting for the database.
func (f *flight) requeueAcks(err error) {
	if len(f.acks) == 0 || errors.Is(err, pg.ErrUnknownOutcome) || !pg.Unreachable(err) || !f.l.b.failingFast() {
		return
	}
	time.Sleep(outageRetry)
	for _, j := range f.acks {
		f.l.ack(j)
	}
	f.acks = nil
}
