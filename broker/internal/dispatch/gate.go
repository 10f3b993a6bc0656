package dispatch

import (
	"context"
	"sync/atomic"
	"time"

	"waggle/internal/domain/longpoll"
	"waggle/internal/lib/chans"
	"waggle/internal/lib/fairshare"
)

// gate has the two switches that apply to all pops. They change under Dispatcher.mu.
type gate struct {
	// drained is closed when the broker begins to shut down.
	drained chan struct{}
	paused  atomic.Bool
	// pauseChanged is closed and replaced when paused changes.
	pauseChanged chan struct{}
}

// limit returns the deadline of a wait that begins now, and a channel that closes if Drain is called meanwhile.
func (g *gate) limit(deadline time.Time, timing *Timing) (time.Time, <-chan struct{}) {
	if !chans.IsClosed(g.drained) {
		return deadline, g.drained
	}
	if soon := time.Now().Add(timing.DrainingWait); soon.Before(deadline) {
		return soon, nil
	}
	return deadline, nil
}

// Drain ends the waiting pops, spread over the given time so that their clients do not all reconnect at once. Later
// pops wait only briefly.
func (d *Dispatcher) Drain(spread time.Duration) {
	d.mu.Lock()
	defer d.unlock()
	if !d.Draining() {
		close(d.gate.drained)
	}

	calls := d.callsInLine()
	var delay time.Duration
	for c := range calls {
		if c.req.Wait { // the others are about to end
			d.after(delay, func() { c.dismiss(nil) })
			delay += spread / time.Duration(len(calls))
		}
	}
}

// Draining reports whether Drain has been called.
func (d *Dispatcher) Draining() bool { return chans.IsClosed(d.gate.drained) }

// LimitWait returns how long a fetch may wait, and a channel that closes if Drain is called meanwhile.
func (d *Dispatcher) LimitWait(wanted time.Duration) (time.Duration, <-chan struct{}) {
	if d.Draining() {
		return min(wanted, d.timing.DrainingWait), nil
	}
	return wanted, d.gate.drained
}

// Pause stops or resumes all deliveries. Waiting calls end empty, and their pops continue in AwaitResume.
func (d *Dispatcher) Pause(on bool) {
	d.mu.Lock()
	defer d.unlock()
	if d.gate.paused.Swap(on) == on {
		return
	}
	close(d.gate.pauseChanged)
	d.gate.pauseChanged = make(chan struct{})
	if !on {
		return
	}

	for c := range d.callsInLine() {
		if c.req.Wait {
			c.dismiss(nil)
		}
	}
}

// PopsPaused reports whether all deliveries are paused.
func (d *Dispatcher) PopsPaused() bool { return d.gate.paused.Load() }

// AwaitResume reports whether pops may proceed. While they are paused, and if wait is set, it waits until the deadline.
func (d *Dispatcher) AwaitResume(ctx context.Context, wait bool, deadline time.Time) bool {
	for d.PopsPaused() {
		d.mu.Lock()
		isPaused, changed := d.PopsPaused(), d.gate.pauseChanged
		d.unlock()
		if !isPaused {
			return true
		}

		if !wait || !time.Now().Before(deadline) || !d.waitOutsideSets(ctx, changed, deadline) {
			return false
		}
	}
	return true
}

// waitOutsideSets lets a pop wait for an event, and reports whether that has come. It takes the lock itself.
func (d *Dispatcher) waitOutsideSets(ctx context.Context, event <-chan struct{}, deadline time.Time) bool {
	fairshare.Leave(ctx)
	d.mu.Lock()
	d.waiting++
	deadline, drained := d.gate.limit(deadline, d.timing)
	d.unlock()
	d.poller.Reschedule()

	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	hasCome := false
	select {
	case <-event:
		hasCome = true
	case <-timer.C:
	case <-drained:
	case <-ctx.Done():
	case <-longpoll.Ended(ctx):
	case <-d.tasks.Context().Done():
	}

	d.mu.Lock()
	defer d.unlock()
	d.waiting--
	return hasCome
}

func (d *Dispatcher) callsInLine() map[*Call]struct{} {
	calls := map[*Call]struct{}{}
	for _, s := range d.sets.byKey {
		for c := range s.waiters.all() {
			calls[c] = struct{}{}
		}
	}
	for c := range d.newQueues.discoveries {
		calls[c] = struct{}{}
	}
	return calls
}
