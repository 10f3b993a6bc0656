package host

import (
	"context"
	"errors"
	"sync"
	"time"
)

// drainTimeout is how long a destination that a reload replaces may finish its running attempts.
const drainTimeout = 30 * time.Second

// task is a part of a connector's work. It runs until its context ends.
type task = func(context.Context)

// taskGroup is the running tasks of one connector.
type taskGroup struct {
	entry *entry
	stop  context.CancelCauseFunc
	// done is closed when the tasks have returned, and those of all earlier versions of the connector.
	done chan struct{}
}

// replacedError ends the context of a connector that a reload has removed or replaced.
type replacedError struct {
	// stopping is closed when the broker stops, which cannot wait for a drain.
	stopping <-chan struct{}
}

func (*replacedError) Error() string { return "the connectors file was reloaded" }

// Unwrap lets tasks treat the cause like that of any other stop.
func (*replacedError) Unwrap() error { return context.Canceled }

// follow runs the selected tasks of the current connectors, through reloads, until the context ends.
func (h *Host) follow(ctx context.Context, tasksOf func(*entry) []task) {
	var running sync.WaitGroup
	defer running.Wait()

	groups := map[string]*taskGroup{}
	for {
		current := h.current.Load()
		stopReplaced(ctx, groups, current)

		for key, e := range current.entries {
			previous := groups[key]
			if previous != nil && previous.entry == e {
				continue
			}

			own, stop := context.WithCancelCause(ctx)
			group := &taskGroup{entry: e, stop: stop, done: make(chan struct{})}
			groups[key] = group
			running.Go(func() { group.run(own, previous, tasksOf(e)) })
		}

		select {
		case <-current.replaced:
		case <-ctx.Done():
			return
		}
	}
}

// stopReplaced stops the groups that are not current. It remembers them until they are done, for their successors.
func stopReplaced(ctx context.Context, groups map[string]*taskGroup, current *set) {
	for key, group := range groups {
		if current.entries[key] == group.entry {
			continue
		}

		group.stop(&replacedError{stopping: ctx.Done()})
		select {
		case <-group.done:
			delete(groups, key)
		default:
		}
	}
}

// run starts the tasks after the connector's previous version has stopped, so that its limits hold through a reload.
func (g *taskGroup) run(ctx context.Context, previous *taskGroup, tasks []task) {
	defer close(g.done)
	if previous != nil {
		<-previous.done
	}
	if ctx.Err() != nil {
		return
	}

	var running sync.WaitGroup
	for _, task := range tasks {
		running.Go(func() { task(ctx) })
	}
	running.Wait()
}

// withDrain returns a context that ends with ctx, but up to drainTimeout later if a reload has ended ctx.
func withDrain(ctx context.Context) (context.Context, context.CancelFunc) {
	draining, cancel := context.WithCancel(context.WithoutCancel(ctx))
	unregister := context.AfterFunc(ctx, func() {
		defer cancel()

		replaced, byReload := errors.AsType[*replacedError](context.Cause(ctx))
		if !byReload {
			return
		}
		select {
		case <-time.After(drainTimeout):
		case <-replaced.stopping:
		case <-draining.Done():
		}
	})

	return draining, func() {
		unregister()
		cancel()
	}
}
