package commit

import (
	"maps"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/dedup"
)

const (
	// coolAtOnce bounds how many windows, and how many segments, are looked at in one go: pushes and pops wait
	// meanwhile.
	coolAtOnce = 8192
)

// EvictIdle runs one round of evicting unused segments and deduplication windows. It does so however much memory is
// free, because a million small entries cost the garbage collector a third of a broker's time. The lanes evict their
// windows after it has returned.
func (svc *Service) EvictIdle() {
	idleTicks := uint32(max(svc.timing.EvictAfter/svc.timing.EvictInterval, 1))
	svc.tail.Tick(idleTicks, coolAtOnce)
	svc.collector.EvictIdle()

	for _, l := range svc.lanes {
		if l.bytes.Load() > 0 {
			l.cooling.Store(true)
			l.wake()
		}
	}
}

// evictable reports whether a window is idle and cheap to lose: one page reloads it, or its contents have expired or
// belong to another epoch. A window with a gap has no last-use time and is kept.
func (timing *Timing) evictable(w *dedup.Window, now time.Time, epoch int64) bool {
	idle := now.Sub(w.Used)
	return !w.Used.IsZero() && idle > timing.EvictAfter &&
		(w.Segments < firstPage || idle > w.Kept+dedup.ClockSlack || w.Epoch != epoch)
}

// cool drops some of the windows that stand still. Only the lane's goroutine calls it.
func (l *lane) cool(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	seen := 0
	for p := range l.warm { // begins anywhere
		state := stateOf(p)
		if !state.aside && !state.fresh && l.svc.timing.evictable(state.window, now, l.epoch()) &&
			(len(l.warm) > l.svc.timing.KeptWindows || now.Sub(state.window.Used) > state.window.Kept) {
			l.setWindow(p, nil)
			l.cooled++
		}
		if seen++; seen == coolAtOnce {
			return
		}
	}
	if l.cooled > coolAtOnce { // a map does not shrink, and goes on to cost what it once held
		left := make(map[*catalog.Partition]struct{}, len(l.warm))
		maps.Copy(left, l.warm)
		l.warm, l.cooled = left, 0
	}
}
