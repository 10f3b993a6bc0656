package broker

import (
	"maps"
	"time"

	"waggle/broker/internal/dedup"
	"waggle/internal/lib/chans"
)

const (
	coolEvery = 100 * time.Millisecond
	// coolAtOnce bounds how many windows, and how many segments, are looked at in one go: pushes and pops wait meanwhile.
	coolAtOnce = 1024
	// idleTicks is the number of ticks for which an unused segment stays cached.
	idleTicks = uint32(missedWithin / coolEvery)
)

// cool lets go of what stands still, however much room there is: a million small pieces of partitions that nobody uses took the
// collector a third of a broker's time.
func (b *Broker) cool() {
	for range chans.Ticks(b.ctx.Done(), coolEvery) {
		b.tail.Tick(idleTicks, coolAtOnce)
		b.producers.Trim(time.Now(), coolAtOnce)
		for _, l := range b.lanes {
			if l.bytes.Load() > 0 {
				l.cooling.Store(true)
				l.wake()
			}
		}
	}
}

// evictable reports whether a window is idle and cheap to lose: one page reloads it, or its contents have expired or belong to
// another epoch. A window with a gap has no last-use time and is kept.
func evictable(w *dedup.Window, now time.Time, epoch int64) bool {
	idle := now.Sub(w.Used)
	return !w.Used.IsZero() && idle > missedWithin && (w.Segments < firstPage || idle > w.Kept+dedup.ClockSlack || w.Epoch != epoch)
}

// cool drops some of the windows that stand still. Only the lane's goroutine calls it.
func (l *lane) cool(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	seen := 0
	for p := range l.warm { // begins anywhere
		if !p.aside && !p.fresh && evictable(p.window, now, l.epoch.Load()) {
			l.setWindow(p, nil)
			l.cooled++
		}
		if seen++; seen == coolAtOnce {
			return
		}
	}
	if l.cooled > coolAtOnce { // a map does not shrink, and goes on to cost what it once held
		left := make(map[*partition]struct{}, len(l.warm))
		maps.Copy(left, l.warm)
		l.warm, l.cooled = left, 0
	}
}
