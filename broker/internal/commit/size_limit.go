package commit

import (
	"slices"
	"time"

	"waggle/broker/internal/catalog"
)

// The leader marks a full queue in its options (feature/sizelimit). Every append checks the queue's version,
// so it finds the marker without a statement of its own. A refusal sends nothing that would find the marker gone, so
// a cached queue that has one expires.

// ExpireFull evicts a queue that was full too long ago, and reports whether the caller must read it again.
func (svc *Service) ExpireFull(q *catalog.Queue) bool {
	if !q.Full() || time.Since(q.ReadAt) < svc.timing.FullQueueAge {
		return false
	}
	svc.catalog.Evict(q)
	return true
}

// CheckRoom refuses a full queue. It returns outdated if the caller must read the queue again.
func (svc *Service) CheckRoom(q *catalog.Queue, outdated error) error {
	switch {
	case svc.ExpireFull(q):
		return outdated
	case q.Full():
		return q.FullCause()
	}
	return nil
}

// refuseIfFull fails the groups that would add to a full queue. A retry of what is stored still gets its duplicates.
func (p *part) refuseIfFull(l *lane) {
	if !p.queue.Full() {
		return
	}

	p.groups = slices.DeleteFunc(p.groups, func(g *Batch) bool {
		var check windowCheck
		check.compare(l, p, g)
		if g.produced == nil && len(check.duplicates) == len(g.records) {
			return false
		}
		g.fail(p.queue.FullCause())
		return true
	})
}

// CheckRoom returns a fault.QueueFull if the lookup has new items for a full queue.
func (l *IDLookup) CheckRoom() error {
	if full := FullQueuesOf(l); len(full) > 0 {
		return full[0].FullCause()
	}
	return nil
}

// FullQueuesOf returns the full queues for which the lookup has new items.
func FullQueuesOf(l *IDLookup) (full []*catalog.Queue) {
	for _, g := range l.groups {
		if g.queue.Full() && len(g.check.duplicates) < len(g.records) {
			full = append(full, g.queue)
		}
	}
	return full
}
