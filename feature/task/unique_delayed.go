package task

import (
	"context"
	"errors"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/job"
	"waggle/feature/task/store"
	"waggle/feature/timer"
	"waggle/internal/domain/grant"
	"waggle/pg"
)

// schedule stores the job as a delayed push, and makes it the newest holder.
func (u *submission) schedule(ctx context.Context, others []store.Holder) (store.Holder, error) {
	timers, err := u.prepareTimers(ctx, u.Message)
	if err != nil {
		return store.Holder{}, err
	}

	holder := holderOf(&u.Message, timers.Results[0].MessageID)
	return holder, u.commitTimers(ctx, timers, func(ctx context.Context, tx *pg.BundleTx) error {
		return u.take(ctx, tx, holder, others, &u.held.Request)
	})
}

// debounce gives the waiting job the new message and time. A job cannot change its destination, so one with another is
// cancelled and replaced.
func (u *submission) debounce(ctx context.Context) (store.Holder, error) {
	waiting := u.held.Jobs[0]
	if err := grant.Require(ctx, grant.ToProduce(waiting.Queue)); err != nil {
		return store.Holder{}, err
	}
	isOwn := u.Subject != "" && u.Subject == string(u.held.Owner)
	if !isOwn && !manages(ctx, waiting.Queue) {
		return store.Holder{}, job.ErrNotOwned
	}

	message := u.Message
	var cancels []timer.Operation
	stays := waiting.Queue == message.Queue && waiting.Partition == message.Partition
	if stays {
		message.TransactionID = waiting.TransactionID
	} else {
		destination := broker.PushItem{Queue: waiting.Queue}
		cancels = append(cancels, timer.Operation{Cancel: true, Key: waiting.TimerKey, Message: destination})
	}
	timers, err := u.prepareTimers(ctx, message, cancels...)
	if err != nil {
		return store.Holder{}, err
	}

	holder := holderOf(&message, timers.Results[0].MessageID)
	if stays {
		holder = waiting
		timers.Results[0].Continues = waiting.MessageID
	}
	return holder, u.commitTimers(ctx, timers, func(ctx context.Context, tx *pg.BundleTx) error {
		if err := u.take(ctx, tx, holder, u.held.Jobs[1:], nil); err != nil {
			return err
		}
		stillWaits, err := store.LockWaiting(ctx, tx.Tx(), u.Tenant, waiting)
		if err == nil && !stillWaits {
			return errDue
		}
		return err
	})
}

// prepareTimers returns a request whose first operation schedules the message under a new ID.
func (u *submission) prepareTimers(
	ctx context.Context, message broker.PushItem, more ...timer.Operation,
) (*timer.Request, error) {
	lookup, err := u.env.Broker.StartLookup(ctx, u.Tenant, []broker.PushItem{message})
	if err != nil {
		return nil, retryIfOutdated(err)
	}
	if err := lookup.CheckRoom(); err != nil {
		return nil, err
	}

	message.ByKey = false // the timer's key must follow from the job's handle
	first := timer.Operation{Key: timerKeyOf(&message), Message: message, Delay: u.Delay}
	first.OwnOnly = !manages(ctx, message.Queue)
	timers, err := u.timers.Prepare(ctx, u.Tenant, u.Subject, append([]timer.Operation{first}, more...))
	if err != nil {
		return nil, err
	}
	timers.Results[0].Continues = uuid.Nil
	return timers, nil
}

func retryIfOutdated(err error) error {
	if errors.Is(err, broker.ErrLookupOutdated) {
		return errRaced
	}
	return err
}

func (u *submission) commitTimers(ctx context.Context, timers *timer.Request, before feature.Finish) error {
	err := u.env.Transact(ctx, func(ctx context.Context, tx *pg.BundleTx) error {
		if err := before(ctx, tx); err != nil {
			return err
		}
		return timers.Join(ctx, tx)
	})
	if err == nil {
		timers.Committed()
	}
	return err
}
