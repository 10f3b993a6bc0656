package task

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"waggle/internal/domain/stepinfo"
	"waggle/internal/lib/retry"
)

// lookInterval paces the looks that fail or return early.
const lookInterval = 250 * time.Millisecond

// watcher is the goroutine that serves the parked waits of a run. While a step runs beside them, or the run lingers, it
// looks for one that is over and wakes it. It wakes one at a time, because the handler may then abandon the others.
// When nothing but parked waits is left, it suspends the job.
type watcher struct {
	run *stepRun
	// look is nil unless one is in progress.
	look *look
	// stopping is the run's until the worker has stopped, and then nil.
	stopping <-chan struct{}
}

// look is a long poll for waits that are over.
type look struct {
	// parkings is that of the state whose waits it covers.
	parkings int
	// isLingering says that it ends by itself when the job is to be suspended.
	isLingering bool
	cancel      context.CancelFunc
	// over gets its result.
	over chan []string
}

// startWatcher needs the mutex.
func (r *stepRun) startWatcher() {
	if r.waits.changed == nil {
		r.waits.changed = make(chan struct{}, 1)
		w := &watcher{run: r, stopping: r.stopping}
		r.waits.watching.Go(w.watch)
	}
}

func (w *watcher) watch() {
	defer w.stopLook()
	runtime.Gosched() // lets the goroutines that the handler has just started come to their waits

	for w.run.ctx.Err() == nil {
		s := w.run.waitState()
		if w.look != nil && w.look.parkings != s.parkings {
			w.stopLook()
		}

		if s.isIdle && !time.Now().Before(s.idleUntil) {
			w.stopLook()
			w.conclude(s)
		} else if s.needsLook && w.look == nil {
			w.startLook(s)
		}
		if !w.awaitChange(s) {
			return
		}
	}
}

// awaitChange returns false if the run has been interrupted or has ended.
func (w *watcher) awaitChange(s waitState) bool {
	r := w.run
	var over chan []string
	if w.look != nil {
		over = w.look.over
	}
	var timeout <-chan time.Time
	if s.isIdle && (w.look == nil || !w.look.isLingering) {
		timeout = time.After(time.Until(s.idleUntil))
	}

	select {
	case names := <-over:
		w.look.cancel()
		w.look = nil
		r.wakeFirst(names)
	case <-w.stopping:
		w.stopping = nil
		w.stopLook()
	case <-r.waits.changed:
	case <-timeout:
	case <-r.ctx.Done():
	case <-r.history.order.Stopped():
	}

	select {
	case <-r.history.order.Stopped():
		return false
	default:
		return true
	}
}

func (w *watcher) startLook(s waitState) {
	r := w.run
	timeout := stepinfo.MaxWatch
	if s.isIdle {
		timeout = min(time.Until(s.idleUntil)+time.Millisecond, timeout)
	}

	// A lingering look has no other timer, so it must not outlast an outage.
	ctx, cancel := context.WithTimeout(r.ctx, timeout+lookInterval)
	l := &look{parkings: s.parkings, isLingering: s.isIdle, cancel: cancel, over: make(chan []string, 1)}
	w.look = l

	go func() {
		began := time.Now()
		// A failure only delays an outcome. The suspension reports a lasting one.
		waits, _ := r.job.client.WatchWaits(ctx, r.job.Queue, r.job.IdempotencyKey, s.names, timeout)
		if len(waits.Over) == 0 {
			_ = retry.Sleep(ctx, min(timeout, lookInterval)-time.Since(began))
		}
		l.over <- waits.Over
	}()
}

func (w *watcher) stopLook() {
	if w.look != nil {
		w.look.cancel()
		<-w.look.over
		w.look = nil
	}
}

// conclude interrupts an idle run, unless one of its waits is over or the handler has gone on meanwhile.
func (w *watcher) conclude(s waitState) {
	r := w.run
	isUndoing := r.history.undoing != nil
	if !isUndoing && (len(s.names) > 1 || len(r.history.watched) > 0) {
		waits, err := r.readWaits(s.names)
		if err != nil {
			_ = r.interruptAfter(fmt.Errorf("read the job's waits: %w", err)) // the parked uses return it
			return
		}
		r.wakeFirst(waits.Over)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.waits.activity != s.activity, r.hasEnded:
	case isUndoing:
		_ = r.setInterruption(ErrUndoing) // likewise
	default:
		r.suspendFor(s.names)
	}
}

// wakeFirst wakes the first of the named waits that is still parked.
func (r *stepRun) wakeFirst(names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, name := range names {
		for _, u := range r.running {
			if u.parking != nil && u.parking.name == name && !u.isLeft {
				close(u.parking.over)
				u.parking = nil
				r.noteActivity()
				return
			}
		}
	}
}
