package task

import (
	"context"
	"fmt"
	"sync"

	"waggle/client"
	"waggle/client/internal/steporder"
)

// Race calls the branches concurrently, and returns the index and the error of the first that returns. It cancels the
// context of the others, which abandons their steps and waits, and returns when they have. Every run of the job has the
// same winner.
//
//	var answer task.Message[string]
//	winner, err := task.Race(ctx,
//		func(ctx context.Context) (err error) {
//			answer, err = task.Receive[string](ctx, "answer", task.MaxWait, "answer")
//			return err
//		},
//		func(ctx context.Context) error { return task.Sleep(ctx, "reminder", time.Hour) },
//	)
//
// Check the error first, because it can match [ErrSuspended]. A branch should block only in steps and waits. After one
// has got an outcome, the others get none until it returns or begins another, so a [Receive] that loses takes no
// message. The panic of a branch continues in the caller.
func Race(ctx context.Context, branches ...func(context.Context) error) (winner int, _ error) {
	job := Current(ctx)
	if job == nil {
		return -1, errNoHandler
	}
	if len(branches) == 0 {
		return -1, fmt.Errorf("%w: a race needs at least one branch", client.ErrInvalid)
	}
	history, err := job.steps.load()
	if err != nil {
		return -1, err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &race{order: history.order, parent: steporder.Current(), cancel: cancel, winner: -1}

	var running sync.WaitGroup
	for i, branch := range branches {
		running.Go(func() { r.run(ctx, i, branch) })
	}
	running.Wait()

	job.steps.mu.Lock()
	job.steps.noteUnwound(r.parent)
	job.steps.mu.Unlock()

	if r.panicked != nil {
		panic(r.panicked)
	}
	return r.winner, r.err
}

// race is one call of Race.
type race struct {
	order  *steporder.Order
	parent steporder.Goroutine
	cancel context.CancelFunc

	mu       sync.Mutex // guards what follows
	winner   int
	err      error
	panicked any
}

func (r *race) run(ctx context.Context, index int, branch func(context.Context) error) {
	leave := r.order.Branch(r.parent)
	defer leave() // after the cancellation, because it lets the next outcome pass

	var err error
	defer func() { r.end(index, err, recover()) }()
	err = branch(ctx)
}

func (r *race) end(index int, err error, panicked any) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.winner < 0 {
		r.winner = index
		r.err = err
	}
	if r.panicked == nil {
		r.panicked = panicked
	}
	r.cancel()
}
