package commit

import "time"

// With the database across a network, a flush mostly waits, and a push that arrives meanwhile waits for it too. So a
// lane that has little to batch sends a lone push on a spare connection, and is free for the next. Its partition is set
// aside until then, which keeps the order.

const (
	// A flush of more than crowdedFlush requests shows that batching pays. The next crowdedStays do not overlap.
	crowdedFlush = 4
	crowdedStays = 16
)

// overlap reports whether it has started the flight, whose parts are built, on a goroutine of its own.
func (l *lane) overlap(f *flight) bool {
	if len(f.groups)+len(f.acks) > crowdedFlush {
		l.crowded = crowdedStays
	}
	if l.crowded > 0 {
		l.crowded--
		return false
	}

	lone := len(f.parts) == 1 && f.parts[0].isSmall() && len(f.acks) == 0 && len(f.claims) == 0
	if !lone || time.Duration(l.quickest.Load()) < l.svc.timing.OverlapAbove || !l.svc.slots.HasSpareConns() {
		return false
	}
	if !l.reserveOverlap() {
		return false
	}

	f.solo = true
	l.suspend(f.parts[0].partition)
	l.svc.tasks.Go(func() {
		defer l.overlapping.RUnlock()
		defer l.svc.slots.ReleaseSolo()
		f.assemble()
		l.deliver(f)
	})
	return true
}

// reserveOverlap takes a slot of solo and a share of overlapping, unless that means waiting or the broker is closing.
func (l *lane) reserveOverlap() bool {
	if !l.overlapping.TryRLock() {
		return false
	}

	if l.svc.tasks.Context().Err() == nil && l.svc.slots.TryAcquireSolo() {
		return true
	}
	l.overlapping.RUnlock()
	return false
}

// noteDuration follows a faster flush at once and slower ones gradually, so a few slow ones do not count as distance.
func (l *lane) noteDuration(took time.Duration) {
	step := l.svc.timing.OverlapAbove / 16
	l.quickest.Store(min(int64(took), l.quickest.Load()+int64(step)))
}
