package dispatch

import (
	"time"

	"waggle/broker/internal/dispatch/readyset"
)

// These methods do at once what timers otherwise do, so that a test need not wait for a timer or race it.

// Poll returns when a poll that began after the call has ended.
func (d *Dispatcher) Poll() { <-d.poller.PollNow() }

// StopPeriodicPolls leaves only the polls that a pop, a hint or Poll requests. It waits for those in progress.
func (d *Dispatcher) StopPeriodicPolls() {
	d.poller.StopPeriodicPolls()
	d.Poll()
}

// Prune drops the idle entries that a poll at that time would drop.
func (d *Dispatcher) Prune(now time.Time) {
	d.mu.Lock()
	defer d.unlock()
	for _, s := range d.sets.byKey {
		s.prune(now)
	}
}

// ResumeStalled offers all stalled partitions to pops again.
func (d *Dispatcher) ResumeStalled() {
	d.mu.Lock()
	defer d.unlock()
	for _, s := range d.sets.byKey {
		s.partitions.MoveAll(readyset.Stalled, readyset.Ready)
		s.dispatch()
	}
}
