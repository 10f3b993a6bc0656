package dispatch

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/filter"
	"waggle/pg"
)

// MaxBatch is the most messages of one pop.
const MaxBatch = 10000

// groupFilter is a group's compiled filter, which is at least as new as a version of its queue's options.
type groupFilter struct {
	*filter.Filter
	queueVersion int64
}

// skipsRecords reports whether the set's claims are expected to include records that are not delivered.
func (s *ReadySet) skipsRecords() bool { return s.stride.Skips() || s.limit().Filter != "" }

// Scanned notes how many records a claim has read, and how many of them it delivers.
func (d *Dispatcher) Scanned(s *ReadySet, read, delivered int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s.stride.Learn(read, delivered)
}

// FilterOf returns the compiled filter of the claim's group, or nil. It reads the database once for each version of the
// queue.
func (d *Dispatcher) FilterOf(ctx context.Context, j *Claim) (*filter.Filter, error) {
	if j.Queue.GroupLimit(j.Set.key.group).Filter == "" {
		return nil, nil
	}
	if cached := j.Set.filter.Load(); cached != nil && cached.queueVersion >= j.Queue.Version {
		return cached.Filter, nil
	}

	ctx, cancel := context.WithTimeout(ctx, d.timing.Database)
	defer cancel()
	group, found, err := d.db.FindGroup(ctx, j.Queue.ID, j.Set.name)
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
func (d *Dispatcher) FilterVersion(req *contract.PopRequest) string {
	q := d.catalog.Cached(catalog.QueueKey{Tenant: req.Tenant, Name: req.Queue})
	if q == nil || strings.HasPrefix(req.Group, contract.DestinationGroup) {
		return ""
	}
	set := d.FindRegistered(q, cmp.Or(req.Group, contract.QueueMode))
	if set == nil {
		return ""
	}
	if !pg.TracksMessages(set.key.group) {
		return q.GroupLimit(set.key.group).Filter
	}

	version := d.delivery.Group(set.GroupRef()).FilterVersion()
	if version == 0 {
		return ""
	}
	return strconv.FormatInt(version, 10)
}
