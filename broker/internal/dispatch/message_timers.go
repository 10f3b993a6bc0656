package dispatch

import (
	"time"

	"waggle/broker/internal/delivery"
)

// Timers and the poll tell waiting pops of open messages that no wake announces.

// setTimer is a timer of a ready set. It is guarded by Dispatcher.mu.
type setTimer struct {
	timer *time.Timer
	at    time.Time
}

func (t *setTimer) stop() {
	if t.timer != nil {
		t.timer.Stop()
	}
}

// wakeIn makes the set's pops try again after the wait, unless what was due has been settled by then. It is called with
// mu held.
func (d *Dispatcher) wakeIn(s *ReadySet, wait time.Duration) {
	d.serveIn(s, &s.messages.due, wait, func() {
		at, calm := d.delivery.Group(s.GroupRef()).NextDue()
		switch {
		case calm && at.IsZero():
		case calm && time.Until(at) > 0:
			d.wakeIn(s, time.Until(at))
		default:
			s.messages.stale = true
		}
	})
}

// GroupRef names the group for the delivery engine.
func (s *ReadySet) GroupRef() delivery.GroupRef {
	return delivery.GroupRef{ID: s.key.group, Queue: s.key.queue, Name: s.name, History: s.history}
}
