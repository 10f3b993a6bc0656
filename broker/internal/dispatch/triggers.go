package dispatch

import "time"

// These methods do at once what timers otherwise do, so that a test need not wait for a timer or race it.

// Poll returns when a poll that began after the call has ended.
func (w *Dispatcher) Poll() {
	w.mu.Lock()
	ended := w.look()
	w.mu.Unlock()
	<-ended
}

// StopPeriodicPolls leaves only the polls that a pop, a hint or Poll requests. It waits for those in progress.
func (w *Dispatcher) StopPeriodicPolls() {
	w.mu.Lock()
	w.onDemand = true
	w.mu.Unlock()
	w.Poll()
}

// Prune drops the idle entries that a poll at that time would drop.
func (w *Dispatcher) Prune(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.sets {
		s.prune(now)
	}
}

// ResumeStalled offers all stalled partitions to pops again.
func (w *Dispatcher) ResumeStalled() {
	for _, s := range w.setList() {
		w.mu.Lock()
		for e := range s.stalls {
			e.become(ready)
		}
		w.serveAndUnlock(s)
	}
}
