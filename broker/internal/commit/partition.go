package commit

import (
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/dedup"
	"waggle/broker/segment"
)

// partitionState is what this package keeps for a partition that it appends to.
type partitionState struct {
	// packer is safe for concurrent use.
	packer segment.Packer

	// The other fields belong to the lane's goroutine or, while aside is set, to the goroutine that has suspended the
	// partition.

	// window caches the partition's transaction IDs. It is nil until a push needs it.
	window *dedup.Window
	// fresh protects a window from eviction until the groups that waited for it have used it.
	fresh bool
	// aside says that the partition is suspended. Its new groups collect in waiting. Both are guarded by lane.mu.
	aside   bool
	waiting []*Batch
	// skips counts the consecutive flushes that found the partition locked, and skipped is when the first one did.
	skips   int32
	skipped time.Time
}

func stateOf(p *catalog.Partition) *partitionState {
	if state, ok := p.CommitState.Load().(*partitionState); ok {
		return state
	}
	p.CommitState.CompareAndSwap(nil, &partitionState{})
	return p.CommitState.Load().(*partitionState)
}

// laneOf returns the lane through which all appends and acks of the partition go.
func (svc *Service) laneOf(p *catalog.Partition) *lane {
	return svc.lanes[p.ID%int64(len(svc.lanes))]
}

// Suspended counts the batches that wait while the partition is suspended.
func (svc *Service) Suspended(p *catalog.Partition) int {
	l := svc.laneOf(p)
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(stateOf(p).waiting)
}
