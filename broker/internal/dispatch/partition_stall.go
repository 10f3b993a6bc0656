package dispatch

import (
	"errors"
	"slices"
	"time"

	"waggle/broker/internal/codec"
	"waggle/broker/internal/dispatch/readyset"
	"waggle/internal/storage/objectread"
)

// StoreIsFailing reports whether the group's last download failed or was slow. Pops should then leave downloads to the
// background, or each tiered partition in turn would delay the readable ones.
func (s *ReadySet) StoreIsFailing() bool { return s.storeIsFailing.Load() }

// MarkStoreFailing makes StoreIsFailing true until a background download succeeds.
func (s *ReadySet) MarkStoreFailing() { s.storeIsFailing.Store(true) }

// Stall holds back the partition at the index, whose claim was undone because the referenced body cannot be read. After
// ErrDownloading, it downloads the body in the background.
func (c *Claim) Stall(index int, reference []byte, failure *objectread.Error) {
	claim, s := c.ofPartitions(), c.Set
	e := claim.entries[index]
	s.update(func() {
		e.UndoClaim()
		switch {
		case s.isDropped || e.State() == readyset.Claiming || claim.generation < s.group.Generation:
		case codec.IsDownloading(failure):
			wait := e.Stall(time.Time{}, codec.ErrDownloading)
			reference := slices.Clone(reference)
			s.dispatcher.tasks.Go(func() { claim.download(e, wait, reference) })
		default:
			claim.mode.stallAfterFailure(e, failure)
		}
	})
}

// download fetches the body that a Stalled entry waits for. It takes the lock itself.
func (claim *partitionClaim) download(e *readyset.Entry, wait *readyset.Wait, reference []byte) {
	d := claim.mode.d
	failure, hasFailed := errors.AsType[*objectread.Error](d.delivery.Downloads().Fetch(reference))
	if hasFailed {
		d.codec.ReportObject(claim.Queue, failure)
	} else {
		claim.Set.storeIsFailing.Store(false)
	}

	claim.Set.update(func() {
		if hasFailed && !wait.IsOver() {
			claim.mode.stallAfterFailure(e, failure)
		} else {
			wait.End()
		}
	})
}

func (m *partitionMode) stallAfterFailure(e *readyset.Entry, failure *objectread.Error) {
	timing := m.d.timing
	delay := min(time.Duration(m.set.partitions.Count(readyset.Stalled))*timing.StallPerPartition, timing.MaxStall)
	e.Stall(time.Now().Add(max(delay, timing.MinStall)), failure)
	m.set.storeIsFailing.Store(!failure.Damaged)
}

// assessStalls lets the call wait briefly for a download, and otherwise fail. Damage is reported in preference.
func (m *partitionMode) assessStalls(c *Call, o *outlook) {
	if m.isPaused() {
		return
	}
	for e := range m.set.partitions.In(readyset.Stalled) {
		if !c.accepts(e) {
			continue
		}

		failure, _ := errors.AsType[*objectread.Error](e.StallCause()) // there is no other cause
		if codec.IsDownloading(failure) && time.Since(c.arrived) < m.d.timing.DownloadWait {
			o.isPending = true
			return
		}
		if o.failure == nil || failure.Damaged {
			o.failure = failure
		}
	}
}
