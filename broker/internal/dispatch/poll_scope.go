package dispatch

import (
	"context"
	"maps"
	"slices"
	"time"

	"waggle/broker/internal/pollscope"
)

// look is one poll. It is guarded by Dispatcher.mu, and only the polling goroutine changes it once it has begun.
type look struct {
	done  chan struct{}
	began time.Time
	// all says that it covers every set. It reads those in sets, and knows that the others have not changed.
	all  bool
	sets map[*ReadySet]bool
}

// nextLook returns the poll that begins next. It is called with mu held.
func (d *Dispatcher) nextLook() *look {
	if d.pending == nil {
		d.pending = &look{done: make(chan struct{}), sets: map[*ReadySet]bool{}}
	}
	return d.pending
}

// hasPolled reports whether the call's sets have been polled since it arrived. It is called with mu held.
func (d *Dispatcher) hasPolled(c *Call, sets []*ReadySet) bool {
	isOlder := func(s *ReadySet) bool { return !s.polled.After(c.arrived) }
	return d.looked.After(c.arrived) || len(sets) > 0 && !slices.ContainsFunc(sets, isOlder)
}

// lookFor returns a channel that closes after a poll which satisfies hasPolled. It is called with mu held.
func (d *Dispatcher) lookFor(c *Call, sets []*ReadySet) <-chan struct{} {
	if l := d.running; l != nil && l.began.After(c.arrived) && (l.all || len(sets) == 1 && l.sets[sets[0]]) {
		return l.done
	}
	if len(sets) == 0 || c.HasLeftOut() {
		return d.look()
	}

	for _, s := range sets {
		d.nextLook().sets[s] = true
	}
	d.wake()
	return d.pending.done
}

// widen makes the poll cover every set, by adding those that may have changed since the safe point.
func (d *Dispatcher) widen(ctx context.Context, l *look, selector *pollscope.Selector, since time.Time) error {
	d.mu.Lock()
	l.all, d.began = true, l.began
	queues := slices.Collect(maps.Keys(d.byQueue))
	d.mu.Unlock()

	changes, err := selector.Select(ctx, queues, since)
	if err != nil {
		return err
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.sets {
		mayHaveOpen := s.messages != nil && d.delivery.Group(s.GroupRef()).MayHaveOpen() // also keeps it cached
		if mayHaveOpen && !s.messages.deferred || !s.resting || changes.Has(s.key.queue) {
			l.sets[s] = true
			s.resting = s.isBuilt()
		}
	}
	for c := range d.discoveries {
		c.confirmed = c.confirmed && changes.OnlyAppends
	}
	return nil
}
