package delivery

import (
	"slices"
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/internal/domain/taskinfo"
)

func namedPartitions(requests []*request) []want {
	var named []want
	for _, r := range requests {
		if r.partition != 0 {
			named = append(named, want{partition: r.partition})
		}
	}
	return named
}

// expect guesses which partitions the claims will use, so that they can be read together with the lock.
func (g *Group) expect(requests []*request) []store.Wanted {
	wanted := map[int64]int{}
	for _, w := range namedPartitions(requests) {
		wanted[w.partition] = 0
	}

	// The claims for the same tasks count as one.
	combined := map[taskinfo.Set]Claim{}
	for _, r := range requests {
		switch {
		case r.claim == nil:
		case r.claim.Partition == 0:
			tasks := r.claim.Tasks
			combined[tasks] = Claim{Feed: r.claim.Feed, Tasks: tasks, Batch: combined[tasks].Batch + r.claim.Batch}
		case r.claim.Feed.unread[r.claim.Partition] != nil:
			wanted[r.claim.Partition] += r.claim.Batch
		}
	}

	hasAcks := slices.ContainsFunc(requests, func(r *request) bool { return r.completes != nil })
	for _, claim := range combined {
		g.expectFor(&claim, hasAcks, wanted)
	}

	var list []store.Wanted
	for id, records := range wanted {
		list = append(list, store.Wanted{Partition: id, Records: records})
	}
	return list[:min(len(list), partitionsPerQuery)]
}

// expectFor adds the partitions of one claim. After acks, a task may no longer be at its limit.
func (g *Group) expectFor(claim *Claim, followsAcks bool, wanted map[int64]int) {
	g.stateMu.Lock()
	defer g.stateMu.Unlock()

	r := &rules{state: g.state, now: g.view.Load().now(), jobs: g.jobs}
	if r.state == nil {
		r.state = newState(claim.Keyed)
	}
	reads := func(owner string) bool { return r.readsFor(claim, owner) || followsAcks && r.offers(claim, owner) }
	for _, w := range claim.Feed.next(claim.Batch, 1, reads) {
		wanted[w.partition] += w.messages
	}

	for _, id := range r.partitionsToRetry(claim, min(claim.Batch, partitionsPerQuery-len(wanted))) {
		if _, listed := wanted[id]; !listed {
			wanted[id] = 0
		}
	}
}

// partitionsToRetry returns up to limit partitions with open messages that can probably be delivered by now.
func (r *rules) partitionsToRetry(claim *Claim, limit int) []int64 {
	ids := r.readyPartitions(claim, limit)
	now := r.now.UnixMicro()
	for _, m := range r.timers.leading(limit-len(ids), func(m *message) bool { return m.due <= now }) {
		ids = append(ids, m.partition.id)
	}
	return ids
}

// now estimates the database's time. It is meaningless without a cached state.
func (v *view) now() time.Time { return v.at.Add(time.Since(v.publishedAt)) }
