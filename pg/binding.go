package pg

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
)

// A context can be bound to a History. Its statements then fail with ErrHistoryChanged instead of running in another.

// bindingKey is the context key of an *atomic.Int64 that holds a History, or zero while the context is not bound.
type bindingKey struct{}

func bindingOf(ctx context.Context) *atomic.Int64 {
	binding, _ := ctx.Value(bindingKey{}).(*atomic.Int64)
	return binding
}

// HistoryOf returns the history that a context is bound to, or zero.
func HistoryOf(ctx context.Context) History {
	if binding := bindingOf(ctx); binding != nil {
		return History(binding.Load())
	}
	return 0
}

// InHistory returns a context that is bound to a history, whatever its parent is bound to. It is for work with row IDs
// from that history. With zero, it is bound by its first statement, as with OneHistory.
func InHistory(ctx context.Context, history History) context.Context {
	binding := new(atomic.Int64)
	binding.Store(int64(history))
	return context.WithValue(ctx, bindingKey{}, binding)
}

// OneHistory returns a context that the first statement to succeed binds to its history, unless the parent already is
// such a context. It is for a request, or one run of a job, that passes row IDs from one statement to the next.
func OneHistory(ctx context.Context) context.Context {
	if bindingOf(ctx) != nil {
		return ctx
	}
	return InHistory(ctx, 0)
}

// noteHistory binds a context from OneHistory to the history in which a statement has succeeded.
func noteHistory(ctx context.Context, conn *pgx.Conn, err error) {
	if err == nil {
		bind(ctx, serverOf(conn).history)
	}
}

func bind(ctx context.Context, history History) {
	if binding := bindingOf(ctx); binding != nil {
		binding.CompareAndSwap(0, int64(history))
	}
}

// Rely says that the work of a context uses a cached row of the given history. It binds a context from OneHistory, and
// returns ErrHistoryChanged if that is bound to another.
func Rely(ctx context.Context, history History) error {
	bind(ctx, history)
	if bound := HistoryOf(ctx); bound != 0 && bound != history {
		return ErrHistoryChanged
	}
	return nil
}

// maxReloads bounds the repetitions of Reloading.
const maxReloads = 4

// Reloading runs work that takes row IDs from caches, with a context that is bound to the current history. If work
// fails because that has ended, it is run again, so it must be safe to repeat. Work whose outcome is unknown is not.
//
// The caller may hold row IDs too. If its context is already bound, work therefore runs once, in that history. If the
// context is from OneHistory and not yet bound, it becomes bound to the history of work.
func (d *DB) Reloading(ctx context.Context, work func(context.Context) error) error {
	if HistoryOf(ctx) != 0 {
		return work(ctx)
	}

	for reloads := 0; ; reloads++ {
		history := d.CurrentHistory()
		err := work(InHistory(ctx, history))
		if !HistoryEnded(err) || errors.Is(err, ErrUnknownOutcome) || reloads == maxReloads {
			bind(ctx, history)
			return err
		}
	}
}

// Reloaded is Reloading for work with a result.
func Reloaded[T any](ctx context.Context, d *DB, work func(context.Context) (T, error)) (result T, err error) {
	err = d.Reloading(ctx, func(ctx context.Context) (err error) {
		result, err = work(ctx)
		return err
	})
	return result, err
}

// EachHistory runs long-lived work with a context that is bound to the current history and ends with it. It then runs
// the work again. It returns when the work does so for another reason.
func (d *DB) EachHistory(ctx context.Context, work func(context.Context) error) error {
	for {
		d.moving.Lock()
		history, over := max(d.newest.history, 1), d.historyOver
		d.moving.Unlock()

		bound, cancel := context.WithCancel(InHistory(ctx, history))
		go func() {
			select {
			case <-over:
				cancel()
			case <-bound.Done():
			}
		}()

		err := work(bound)
		cancel()
		if ctx.Err() != nil || history == d.CurrentHistory() {
			return err
		}
	}
}

// CurrentHistory is History for binding a context. It waits while the caches are being emptied, so the caller must
// hold none of their locks. Before the first connection it returns the history that this will have.
func (d *DB) CurrentHistory() History {
	if history := d.History(); history > 0 {
		return history
	}
	return max(d.newestServer().history, 1)
}
