package broker

import (
	"context"
	"time"

	"waggle/broker/internal/delivery"
)

// Timers and the poll tell waiting pops of open messages that no wake announces.

// peerHorizon is how soon another broker's lease or retry delay must end to get a timer. Later ones are left to the
// next poll, by which most have been settled.
const peerHorizon = recheckEvery + 100*time.Millisecond

// setTimer is a timer of a ready set. It is guarded by watch.mu.
type setTimer struct {
	timer *time.Timer
	at    time.Time
}

func (t *setTimer) stop() {
	if t.timer != nil {
		t.timer.Stop()
	}
}

// serveIn calls fire after the wait and then dispatches, unless the timer fires sooner. Both are called with mu held.
func (w *watch) serveIn(s *readySet, t *setTimer, wait time.Duration, fire func()) {
	at := time.Now().Add(wait)
	if s.gone || !t.at.IsZero() && !t.at.After(at) {
		return
	}

	t.stop()
	t.at = at
	t.timer = time.AfterFunc(wait, func() {
		w.mu.Lock()
		t.at = time.Time{}
		fire()
		w.serveAndUnlock(s)
	})
}

// wakeIn makes the set's pops try again after the wait, unless what was due has been settled by then. It is called with
// mu held.
func (w *watch) wakeIn(s *readySet, wait time.Duration) {
	w.serveIn(s, &s.messages.due, wait, func() {
		at, calm := w.b.delivery.Group(s.groupRef()).NextDue()
		switch {
		case calm && at.IsZero():
		case calm && time.Until(at) > 0:
			w.wakeIn(s, time.Until(at))
		default:
			s.messages.stale = true
		}
	})
}

func (s *readySet) groupRef() delivery.GroupRef {
	return delivery.GroupRef{ID: s.key.group, Queue: s.key.queue, Name: s.name, History: s.history}
}

// pollOpenMessages finds what other brokers have made deliverable. It covers lost hints, and the leases of brokers that
// have died. Sets without waiting pops are included, because their next long poll may make no claim.
func (w *watch) pollOpenMessages(ctx context.Context) error {
	var groups []delivery.GroupRef
	sets := map[int64]*readySet{}
	for _, s := range w.setList() {
		if s.messages != nil {
			groups = append(groups, s.groupRef())
			sets[s.key.group] = s
		}
	}
	if len(groups) == 0 {
		return nil
	}

	due, err := w.b.delivery.Poll(ctx, groups)
	for id, wait := range due {
		s := sets[id]
		w.mu.Lock()
		if wait <= 0 {
			s.messages.stale = true
		} else if wait < peerHorizon {
			w.serveIn(s, &s.messages.peerDue, wait, func() { s.messages.stale = true })
		}
		w.serveAndUnlock(s)
	}
	return err
}
