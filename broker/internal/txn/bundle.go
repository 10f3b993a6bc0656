package txn

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"

	"waggle/broker/internal/ack"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/download"
	"waggle/broker/internal/process"
	"waggle/fault"
	"waggle/internal/domain/grant"
	"waggle/internal/lib/budget"
	"waggle/internal/lib/retry"
	"waggle/internal/storage/objectread"
	"waggle/pg"
)

// Bundle is pushes, acks and further writes that commit together or not at all.
type Bundle struct {
	// Pushes is required, but may have no items.
	Pushes *commit.Tx
	// Acks may be nil. The caller has authorized them.
	Acks *ack.Tx
	// Also, if set, runs in each attempt under all locks. Its error rolls the attempt back; contract.ErrRetry starts
	// another.
	Also func(ctx context.Context, tx *pg.BundleTx) error
	// AttemptEnded, if set, receives the result of each attempt.
	AttemptEnded func(err error)
}

// Run commits the bundle and wakes the consumers. The context must be bound to a history, and cancelling it has no
// effect. Failure turns its error into one for clients.
func (svc *Service) Run(ctx context.Context, spec Bundle) error {
	return svc.newBundle(spec).run(ctx)
}

// bundle is a Bundle and the state of its attempts.
type bundle struct {
	Bundle
	svc *Service
	// noWait, ignoreSizeLimit and prepare are those of AppendRequest.
	noWait, ignoreSizeLimit bool
	prepare                 func(*pgx.Batch)
	// delayed has the pushes that riders turn into timers.
	delayed []*commit.IDLookup
	// room, if not nil, is the admission capacity that the pushes hold.
	room *budget.Hold
	// downloads brings the tiered bodies that acks with key or message delivery need.
	downloads *download.Wait
	// lastError is what ended the previous attempt.
	lastError error
}

func (svc *Service) newBundle(spec Bundle) *bundle {
	if spec.Acks == nil {
		spec.Acks = svc.acks.NewTx(uuid.Nil, nil, nil, nil)
	}
	return &bundle{Bundle: spec, svc: svc}
}

const bundleTries = 12

const overloadedText = "too many bytes are waiting to be written to the database; nothing was applied, retry later"

// bundleRetry spaces the attempts of a bundle under contention. The delays add up to about 370 ms.
var bundleRetry = retry.Policy{Initial: 7 * time.Millisecond, Max: 40 * time.Millisecond, Jitter: 0.3}

// run tries until the bundle is committed or given up, and publishes it. The context must be bound to a history. After
// pg.ErrHistoryChanged, it may be called again in the new one.
func (u *bundle) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*u.svc.timing.Database)
	defer cancel()
	u.downloads = u.svc.delivery.Downloads().NewGatheringWait()
	defer u.downloads.Close()
	var held error // what others had locked, if that is why the time is over
	backoff := bundleRetry.Start()
	for try := 1; ; try++ {
		err := u.once(ctx, held != nil)
		u.lastError = err
		if u.AttemptEnded != nil {
			u.AttemptEnded(err)
		}
		if absent, ok := errors.AsType[bodyFetcher](err); ok && try < bundleTries {
			if err := u.fetch(ctx, absent); err != nil {
				return err
			}
			continue
		}
		if pg.LockTimedOut(err) {
			if u.noWait {
				return err
			}
			held = err
			u.noteLocks()
		} else if err != nil && !errors.Is(err, pg.ErrUnknownOutcome) && ctx.Err() != nil && held != nil {
			return held
		}
		switch {
		case err == nil:
			u.Pushes.Publish()
			u.Acks.Publish()
			return nil
		case errors.Is(err, pg.ErrFloor) && u.svc.floorRaised != nil:
			u.svc.floorRaised()
			return err
		case errors.Is(err, commit.ErrUnchecked) && u.svc.commits.FailingFast() &&
			retry.Sleep(ctx, u.svc.timing.OutageRetry) == nil:
			try--
			continue
		case download.IsPending(err):
			if err := u.fetch(ctx, pendingBodies{err, u.downloads}); err != nil {
				return err
			}
			try--
			continue
		case try == bundleTries || !errors.Is(err, contract.ErrRetry) && pg.Classify(err) != pg.Contended:
			return err
		}
		if errors.Is(err, contract.ErrRetry) {
			continue
		}
		if cause := backoff.Wait(ctx); cause != nil {
			return errors.Join(err, cause)
		}
	}
}

// activities are those of the queues of the bundle, as far as they are known.
func (u *bundle) activities() []*process.Activity {
	var all []*process.Activity
	for _, q := range append(u.Acks.Queues(), u.Pushes.CachedQueues()...) {
		all = append(all, q.Activity)
	}
	return all
}

// noteLocks warns others, unless the lock may be in any of several queues.
func (u *bundle) noteLocks() {
	all := u.activities()
	if slices.ContainsFunc(all, func(a *process.Activity) bool { return a != all[0] }) {
		return
	}
	for _, a := range all {
		a.MarkLocked(time.Now().Add(u.svc.timing.LockedFor))
	}
}

func (u *bundle) meetsLocks() bool {
	return slices.ContainsFunc(u.activities(), (*process.Activity).SeemsLocked)
}

// send runs the transaction. One that meets a lock which is held for long leaves connections to those that do not.
func (u *bundle) send(ctx context.Context, work *pg.Bundle, held bool) error {
	run := func() error { return u.svc.db.Bundle(ctx, work) }
	if !held {
		work.Hasty = true
		err := u.svc.slots.ForTransaction(ctx, func() error {
			if held = u.meetsLocks(); held {
				return nil
			}
			return run()
		})
		if !held {
			return err
		}
	}
	work.Hasty = false
	return u.svc.slots.ForBlockingTransaction(ctx, run)
}

func (u *bundle) once(ctx context.Context, held bool) error {
	if err := u.Acks.Refresh(ctx); err != nil {
		return err
	}
	if err := u.Pushes.Prepare(ctx); err != nil {
		return err
	}
	if err := u.refuseIfFull(); err != nil {
		return err
	}
	if err := u.Acks.Resolve(ctx); err != nil {
		return err
	}
	appends, err := u.Pushes.Appends()
	if err != nil {
		return err
	}

	work := &pg.Bundle{History: pg.HistoryOf(ctx), Appends: appends}
	work.Cursors = u.Acks.Begin(u.downloads)
	work.Locks = func(batch *pgx.Batch) {
		u.Acks.LockGroups(batch)
		if u.prepare != nil {
			u.prepare(batch)
		}
	}
	work.Decide = func(tx *pg.BundleTx) error { return u.decide(ctx, tx) }

	span := u.startSpan(ctx, u.svc.spans)
	err = u.send(ctx, work, held)
	u.Acks.End(err == nil)
	endSpan(u.svc.spans, span, err)
	return err
}

// decide looks at what the first trip found, under all locks, and says what the second one writes.
func (u *bundle) decide(ctx context.Context, tx *pg.BundleTx) error {
	u.svc.clock.Observe(tx.Clock)
	if err := u.Pushes.Check(tx); err != nil {
		return err
	}
	if err := u.Acks.Decide(ctx, tx); err != nil {
		return err
	}
	if u.Also != nil {
		return u.Also(ctx, tx)
	}
	return nil
}

// Failure converts an error of Run for the client. An unavailable database or object store and a missing grant stay
// errors of the request. Everything else becomes a *Rollback.
func (svc *Service) Failure(err error) error {
	var rollback *contract.Rollback
	var closed *contract.SealedError
	switch {
	case errors.As(err, &rollback):
		return rollback
	case errors.As(err, new(*grant.MissingError)), objectread.IsReason(contract.CauseOf(err).Reason):
		return err
	case errors.As(err, &closed):
		return &contract.Rollback{
			Reason: contract.ReasonDatabase, Text: closed.ClientText(), Cause: contract.CauseOf(err),
		}
	case contract.CauseOf(err).Reason == fault.MigrationRequired, contract.CauseOf(err).Reason == fault.QueueFull:
		return &contract.Rollback{Reason: contract.ReasonDatabase, Text: err.Error(), Cause: contract.CauseOf(err)}
	case errors.Is(err, pg.ErrHistoryChanged) && !errors.Is(err, pg.ErrUnknownOutcome):
		return contract.Unavailable(err)
	case pg.Unreachable(err), errors.Is(err, commit.ErrUnchecked), errors.Is(err, context.DeadlineExceeded) &&
		!errors.Is(err, pg.ErrUnknownOutcome):
		return contract.Unavailable(err)
	}
	svc.log.Error("push-and-ack transaction failed", zap.String("code", "WG0425"), zap.Error(err))
	text := "the database rejected the transaction; it was rolled back"
	switch {
	case errors.Is(err, pg.ErrUnknownOutcome):
		text = "connection lost during commit: outcome unknown; " +
			"check whether the transaction was applied before retrying"
	case errors.Is(err, contract.ErrRetry):
		text = "queues or cursors changed concurrently on every attempt; " +
			"the transaction was rolled back and can be retried"
	case pg.Classify(err) == pg.Contended:
		text = "timed out waiting for locks; the transaction was rolled back and can be retried"
	}
	return &contract.Rollback{Reason: contract.ReasonDatabase, Text: text, Cause: contract.CauseOf(err)}
}
