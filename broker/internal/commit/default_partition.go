package commit

import (
	"slices"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
)

// In a push, the partition name DefaultPartition stands for the queue's option defaultPartition. It makes no difference
// whether the producer wrote that name or none: released clients send it for none, and timers, schedules and spool
// files store it. Reads take every name literally, so messages from before a change of the option stay reachable.
//
// Like keyed items, these items are routed with the cached queue, and again if that turns out to be outdated.

// wantsDefault reports whether the item is for its queue's default partition, and has not been routed elsewhere.
func (item *PushItem) wantsDefault() bool {
	return item.Partition == contract.DefaultPartition && !item.ByKey
}

func anyWantsDefault(items []PushItem) bool {
	for i := range items {
		if items[i].wantsDefault() {
			return true
		}
	}
	return false
}

// cachedDefault returns a queue's default partition, or DefaultPartition if the queue is not cached.
func (svc *Service) cachedDefault(key catalog.QueueKey) string {
	if q := svc.catalog.Cached(key); q != nil {
		return q.Options.DefaultPartition
	}
	return contract.DefaultPartition
}

// redirects reports whether routeDefault would move any of the items.
func (svc *Service) redirects(tenant uuid.UUID, items []PushItem) bool {
	var checked *PushItem
	for i := range items {
		item := &items[i]
		if !item.wantsDefault() || checked != nil && checked.Queue == item.Queue {
			continue
		}
		if svc.cachedDefault(catalog.QueueKey{Tenant: tenant, Name: item.Queue}) != contract.DefaultPartition {
			return true
		}
		checked = item
	}
	return false
}

// routeDefault moves an item to its queue's default partition, if it is for that.
func (svc *Service) routeDefault(tenant uuid.UUID, item *PushItem) {
	if item.wantsDefault() {
		item.Partition = svc.cachedDefault(catalog.QueueKey{Tenant: tenant, Name: item.Queue})
		item.defaulted = true
	}
}

// failMisdirected fails the groups that went to an outdated default partition with ErrReroute, before that partition is
// created. The other groups of their queues fail too, because their items may belong in one group with these.
func failMisdirected(tenant uuid.UUID, groups []*namedGroup, queues map[catalog.QueueKey]*catalog.Queue) []*namedGroup {
	outdated := map[string]bool{}
	for _, g := range groups {
		q := queues[catalog.QueueKey{Tenant: tenant, Name: g.queue}]
		if q != nil && !g.requires.defaultMetBy(q) {
			outdated[g.queue] = true
		}
	}

	return slices.DeleteFunc(groups, func(g *namedGroup) bool {
		if outdated[g.queue] {
			failGroups([]*namedGroup{g}, ErrReroute)
		}
		return outdated[g.queue]
	})
}

func (r requirements) defaultMetBy(q *catalog.Queue) bool {
	return r.defaultPartition == "" || r.defaultPartition == q.Options.DefaultPartition
}
