package dispatch

import (
	"errors"
	"slices"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/codec"
	"waggle/internal/storage/objectread"
)

// stall is why an entry is stalled. It is guarded by Dispatcher.mu.
type stall struct {
	failure *objectread.Error
}

// stallOf returns the failure of a stalled partition that the call could be given, or nil, and whether the call should
// still wait for a download. It is called with mu held.
func (d *Dispatcher) stallOf(c *Call, sets []*ReadySet) (failure *objectread.Error, waits bool) {
	for _, s := range sets {
		for e, stall := range s.stalls {
			if s.paused() || !c.takes(e) {
				continue
			}
			if codec.IsDownloading(stall.failure) && time.Since(c.arrived) < d.timing.DownloadWait {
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
func (d *Dispatcher) Stall(j *Claim, index int, reference []byte, failure *objectread.Error) {
	s := j.Set
	e := j.entries[index]
	d.mu.Lock()
	defer d.serveAndUnlock(s)

	e.next = -1
	e.mark(-1)
	if s.gone || e.state == claiming || j.generation < s.group.Generation {
		return
	}
	if !codec.IsDownloading(failure) {
		d.pauseStalled(e, failure)
		return
	}

	pending := &stall{failure: codec.ErrDownloading}
	e.become(stalled)
	s.stalls[e] = pending
	reference = slices.Clone(reference)
	d.tasks.Go(func() { d.downloadStalled(j.Queue, e, pending, reference) })
}

// pauseStalled stalls an entry for a while. It is called with mu held.
func (d *Dispatcher) pauseStalled(e *readyEntry, failure *objectread.Error) {
	s := e.set
	pause := min(time.Duration(len(s.stalls))*d.timing.StallPerPartition, d.timing.MaxStall)
	d.retryIn(e, stalled, max(pause, d.timing.MinStall))
	s.stalls[e] = &stall{failure: failure}
	s.storeIsFailing.Store(!failure.Damaged)
}

// downloadStalled fetches the body that a stalled entry waits for.
func (d *Dispatcher) downloadStalled(q *catalog.Queue, e *readyEntry, pending *stall, reference []byte) {
	err := d.delivery.Downloads().Fetch(reference)
	failure, failed := errors.AsType[*objectread.Error](err)
	if failed {
		d.codec.ReportObject(q, failure)
	} else {
		e.set.storeIsFailing.Store(false)
	}

	d.mu.Lock()
	defer d.serveAndUnlock(e.set)
	switch {
	case e.set.stalls[e] != pending: // a seek has ended the stall
	case failed:
		d.pauseStalled(e, failure)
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
