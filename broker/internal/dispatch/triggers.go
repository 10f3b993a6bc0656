package dispatch

import "time"

// These methods do at once what timers otherwise do, so that a test need not wait for a timer or race it.

// Poll returns when a poll that began after the call has ended.
func (d *Dispatcher) Poll() {
	d.mu.Lock()
	ended := d.look()
	d.mu.Unlock()
	<-ended
}

// StopPeriodicPolls leaves only the polls that a pop, a hint or Poll requests. It waits for those in progress.
func (d *Dispatcher) StopPeriodicPolls() {
	d.mu.Lock()
	d.onDemand = true
	d.mu.Unlock()
	d.Poll()
}

// Prune drops the idle entries that a poll at that time would drop.
func (d *Dispatcher) Prune(now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.sets {
		s.prune(now)
	}
}

// ResumeStalled offers all stalled partitions to pops again.
func (d *Dispatcher) ResumeStalled() {
	for _, s := range d.setList() {
		d.mu.Lock()
		for e := range s.stalls {
			e.become(ready)
		}
		d.serveAndUnlock(s)
	}
}
