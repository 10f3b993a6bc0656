package dispatch

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/filter"
	"waggle/pg"
)

// MaxBatch is the most messages of one pop.
const MaxBatch = 10000

const (
	// maxScanRecords and maxScanBytes bound a claim that is larger than its batch. Other claims share its flush.
	maxScanRecords = MaxBatch
	maxScanBytes   = 8 << 20
	// scanMargin enlarges such a claim, so that it usually fills the batch.
	scanMargin = 1.25
)

// groupFilter is a group's compiled filter, which is at least as new as a version of its queue's options.
type groupFilter struct {
	*filter.Filter
	queueVersion int64
}

// skipsRecords reports whether the set's claims are expected to include records that are not delivered.
func (s *ReadySet) skipsRecords() bool { return s.stride > 1 || s.limit().Filter != "" }

// widen enlarges a claim by the set's stride. It is called with mu held.
func (s *ReadySet) widen(claim *pg.Claim) {
	if s.stride <= 1 || claim.NewestOnly {
		return
	}

	claim.Batch = int(min(math.Ceil(float64(claim.Batch)*s.stride*scanMargin), maxScanRecords))
	if claim.MaxBytes <= 0 || claim.MaxBytes > maxScanBytes {
		claim.MaxBytes = maxScanBytes
	}
}

// learnStride updates the estimate of how many records the set must read for each one that it delivers.
func (s *ReadySet) learnStride(scanned, selected int64) {
	switch {
	case selected == 0:
		s.stride = max(s.stride, 4*float64(scanned))
	case scanned == selected && s.stride < 1+scanMargin:
		s.stride = 1
	default:
		s.stride = (max(s.stride, 1) + float64(scanned)/float64(selected)) / 2
	}
	s.stride = min(s.stride, maxScanRecords)
}

// Scanned notes how many records a claim has read, and how many of them it delivers.
func (w *Dispatcher) Scanned(s *ReadySet, read, delivered int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s.learnStride(read, delivered)
}

// FilterOf returns the compiled filter of the claim's group, or nil. It reads the database once for each version of the
// queue.
func (w *Dispatcher) FilterOf(ctx context.Context, j *Claim) (*filter.Filter, error) {
	if j.Queue.GroupLimit(j.Set.key.group).Filter == "" {
		return nil, nil
	}
	if cached := j.Set.filter.Load(); cached != nil && cached.queueVersion >= j.Queue.Version {
		return cached.Filter, nil
	}

	ctx, cancel := context.WithTimeout(ctx, w.timing.Database)
	defer cancel()
	group, found, err := w.db.FindGroup(ctx, j.Queue.ID, j.Set.name)
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	if !found || group.ID != j.Set.key.group {
		return nil, contract.ErrRetry
	}

	compiled, err := filter.Compile(contract.DecodeTopics(group.Settings.Topics), group.Settings.Filter)
	if err != nil {
		return nil, fmt.Errorf("stored filter of group %q: %s", j.Set.name, err.Error())
	}
	j.Set.filter.Store(&groupFilter{Filter: compiled, queueVersion: j.Queue.Version})
	return compiled, nil
}

// FilterVersion returns a text that changes with the filter of a pop's group. It is a hint from the caches that the pop
// has used. It is empty without a filter, and for destinations, which check their filters themselves.
func (w *Dispatcher) FilterVersion(req *contract.PopRequest) string {
	q := w.catalog.Cached(catalog.QueueKey{Tenant: req.Tenant, Name: req.Queue})
	if q == nil || strings.HasPrefix(req.Group, contract.DestinationGroup) {
		return ""
	}
	set := w.FindRegistered(q, cmp.Or(req.Group, contract.QueueMode))
	if set == nil {
		return ""
	}
	if !pg.TracksMessages(set.key.group) {
		return q.GroupLimit(set.key.group).Filter
	}

	version := w.delivery.Group(set.GroupRef()).FilterVersion()
	if version == 0 {
		return ""
	}
	return strconv.FormatInt(version, 10)
}
