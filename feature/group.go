package feature

import (
	"context"
	"runtime"
	"slices"
	"sync"

	"waggle/broker"
	"waggle/fault"
)

// groupTurns lets one transaction do its work while another waits for the disk.
const groupTurns = 2

// Group commits concurrent requests in one transaction, without a timer: the request that gets the turn commits those that are waiting.
type Group[T any] struct {
	env       Env
	work      func([]T) Pipeline
	maxWeight int
	turn      chan struct{}

	mu      sync.Mutex // guards waiting
	waiting []*member[T]
}

type member[T any] struct {
	request T
	weight  int
	done    chan error
}

// NewGroup returns a group whose transactions take requests up to maxWeight. work may run several times for a request.
func NewGroup[T any](env Env, maxWeight int, work func([]T) Pipeline) *Group[T] {
	return &Group[T]{env: env, work: work, maxWeight: maxWeight, turn: make(chan struct{}, groupTurns)}
}

// Commit applies the request. If the shared transaction rolls back, each of its requests is retried alone, so that a locked row or a
// refusal affects no other.
func (g *Group[T]) Commit(ctx context.Context, request T, weight int) error {
	err := g.share(ctx, &member[T]{request, weight, make(chan error, 1)})
	if err == nil || ctx.Err() != nil || broker.CauseOf(err).Reason == fault.OutcomeUnknown {
		return err
	}
	return g.CommitAlone(ctx, request)
}

// CommitAlone applies the request in a transaction of its own.
func (g *Group[T]) CommitAlone(ctx context.Context, request T) error {
	return g.work([]T{request}).Append(ctx, g.env.Broker, broker.AppendRequest{})
}

func (g *Group[T]) share(ctx context.Context, m *member[T]) error {
	g.mu.Lock()
	g.waiting = append(g.waiting, m)
	g.mu.Unlock()
	for turn := g.turn; len(m.done) == 0; {
		select {
		case err := <-m.done:
			return err
		case turn <- struct{}{}:
			if !g.lead(ctx, m) {
				turn = nil
			}
		case <-ctx.Done():
			if g.withdraw(m) {
				return ctx.Err()
			}
			return <-m.done
		}
	}
	return <-m.done
}

func (g *Group[T]) withdraw(m *member[T]) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	at := slices.Index(g.waiting, m)
	if at >= 0 {
		g.waiting = slices.Delete(g.waiting, at, at+1)
	}
	return at >= 0
}

// lead commits the oldest requests, unless self is already part of a transaction.
func (g *Group[T]) lead(ctx context.Context, self *member[T]) bool {
	runtime.Gosched() // lets requests that are about to arrive join
	members, requests := g.take(self)
	var err error = fault.Cause{Reason: fault.OutcomeUnknown} // reported if apply panics
	defer func() {
		for _, m := range members {
			m.done <- err
		}
		<-g.turn
	}()
	if len(members) > 0 {
		err = g.work(requests).Append(ctx, g.env.Broker, broker.AppendRequest{NoWait: true})
	}
	return len(members) > 0
}

func (g *Group[T]) take(self *member[T]) (members []*member[T], requests []T) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Contains(g.waiting, self) {
		return nil, nil
	}
	weight := 0
	for _, m := range g.waiting {
		if weight += m.weight; weight > g.maxWeight && len(members) > 0 {
			break
		}
		members, requests = append(members, m), append(requests, m.request)
	}
	g.waiting = slices.Delete(g.waiting, 0, len(members))
	return members, requests
}
