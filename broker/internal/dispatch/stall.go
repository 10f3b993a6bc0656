package dispatch

import (
	"errors"
	"slices"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/codec"
	"waggle/internal/storage/objectread"
)

// stall is why an entry is stalled. It is guarded by watch.mu.
type stall struct {
	failure *objectread.Error
}

// stallOf returns the failure of a stalled partition that the call could be given, or nil, and whether the call should
// still wait for a download. It is called with mu held.
func (w *Dispatcher) stallOf(c *Call, sets []*ReadySet) (failure *objectread.Error, waits bool) {
	for _, s := range sets {
		for e, stall := range s.stalls {
			if s.paused() || !c.takes(e) {
				continue
			}
			if codec.IsDownloading(stall.failure) && time.Since(c.arrived) < w.timing.DownloadWait {
				return nil, true
			}
			if failure == nil || stall.failure.Damaged {
				failure = stall.failure
			}
		}
	}
	return failure, false
}

// Stall holds back the partition at the index, whose claim was undone because the referenced body cannot be read. After
// ErrDownloading, it downloads the body in the background.
func (w *Dispatcher) Stall(j *Claim, index int, reference []byte, failure *objectread.Error) {
	s := j.Set
	e := j.entries[index]
	w.mu.Lock()
	defer w.serveAndUnlock(s)

	e.next = -1
	e.mark(-1)
	if s.gone || e.state == claiming || j.generation < s.group.Generation {
		return
	}
	if !codec.IsDownloading(failure) {
		w.pauseStalled(e, failure)
		return
	}

	pending := &stall{failure: codec.ErrDownloading}
	e.become(stalled)
	s.stalls[e] = pending
	reference = slices.Clone(reference)
	w.crew.Go(func() { w.downloadStalled(j.Queue, e, pending, reference) })
}

// pauseStalled stalls an entry for a while. It is called with mu held.
func (w *Dispatcher) pauseStalled(e *readyEntry, failure *objectread.Error) {
	s := e.set
	pause := min(time.Duration(len(s.stalls))*w.timing.StallPerPartition, w.timing.MaxStall)
	w.retryIn(e, stalled, max(pause, w.timing.MinStall))
	s.stalls[e] = &stall{failure: failure}
	s.storeIsFailing.Store(!failure.Damaged)
}

// downloadStalled fetches the body that a stalled entry waits for.
func (w *Dispatcher) downloadStalled(q *catalog.Queue, e *readyEntry, pending *stall, reference []byte) {
	err := w.delivery.Downloads().Fetch(reference)
	failure, failed := errors.AsType[*objectread.Error](err)
	if failed {
		w.codec.ReportObject(q, failure)
	} else {
		e.set.storeIsFailing.Store(false)
	}

	w.mu.Lock()
	defer w.serveAndUnlock(e.set)
	switch {
	case e.set.stalls[e] != pending: // a seek has ended the stall
	case failed:
		w.pauseStalled(e, failure)
	default:
		e.become(ready)
		e.set.ready.MoveToFront(e.element)
	}
}

// StoreIsFailing reports whether the group's last download failed or was slow. Pops should then leave downloads to the
// background.
func (s *ReadySet) StoreIsFailing() bool { return s.storeIsFailing.Load() }

// MarkStoreFailing makes StoreIsFailing true until a background download succeeds.
func (s *ReadySet) MarkStoreFailing() { s.storeIsFailing.Store(true) }
