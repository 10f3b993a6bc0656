package broker

import (
	"github.com/google/uuid"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/wireid"
	"waggle/pg"
)

// Queues returns the queue of each partition, after Prepare.
func (u *txPushes) Queues() []*queue {
	queues := make([]*queue, len(u.parts))
	for i, p := range u.parts {
		queues[i] = p.queue
	}
	return queues
}

// CachedQueues returns the cached queues that the items of ItemPushes name. It works even if Prepare has failed.
func (u *txPushes) CachedQueues() []*queue {
	var queues []*queue
	for _, g := range u.pushes {
		if q := u.svc.catalog.cached(queueKey{u.tenant, g.queue}); q != nil {
			queues = append(queues, q)
		}
	}
	return queues
}

// FullQueues returns the queues that have reached their maxBytes and would get new messages, after Prepare.
func (u *txPushes) FullQueues() []*queue {
	var full []*queue
	for _, p := range u.parts {
		if len(p.records) > 0 && p.queue.full() {
			full = append(full, p.queue)
		}
	}
	return full
}

// pushedPartition says where a transaction has appended.
type pushedPartition struct {
	// Queue and Partition are names.
	Queue, Partition string
	// Base is the offset of the first new message, or -1 if all were duplicates.
	Base int64
}

// Partitions lists the partitions, after Check.
func (u *txPushes) Partitions() []pushedPartition {
	var partitions []pushedPartition
	for p, a := range u.appended {
		pushed := pushedPartition{Queue: p.queue.name, Partition: p.partition.name, Base: -1}
		if a != nil {
			pushed.Base = a.Base
		}
		partitions = append(partitions, pushed)
	}
	return partitions
}

// NewIDs returns, after Check, the ID that each new message will have, by the address of its result.
func (u *txPushes) NewIDs() (map[*PushResult]uuid.UUID, error) {
	ids := map[*PushResult]uuid.UUID{}
	for p, a := range u.appended {
		for i, r := range p.records {
			id, err := wireid.Message(a.CreatedAt, a.Base+int64(i), p.partition.id)
			if err != nil {
				return nil, err
			}
			ids[r.result] = id
		}
	}
	return ids, nil
}

// recordPlaces stores where the bundle puts each message. A duplicate gets the place of its original. The bundle's
// records point to the results, which are in the order of the messages.
func (u *txPushes) recordPlaces(tx *pg.BundleTx, messages []Accepted, results []PushResult) {
	byResult := make(map[*PushResult]store.Place, len(results))
	for _, p := range u.parts {
		base := firstUncommitted(tx, p.partition.id)
		for i, r := range p.records {
			byResult[r.result] = store.Place{Partition: p.partition.id, Offset: base + int64(i)}
		}
		for _, r := range p.tied {
			byResult[r.result] = byResult[r.leader.result]
		}
		for _, d := range p.duplicates {
			original, _ := wireid.ParseMessage(d.id) // the zero place is not recorded
			byResult[d.record.result] = store.Place{Partition: original.Partition, Offset: original.Offset}
		}
	}

	ids := make([]uuid.UUID, len(messages))
	places := make([]store.Place, len(messages))
	for i := range messages {
		ids[i], places[i] = messages[i].ID, byResult[&results[i]]
	}
	store.QueueDeferred(tx, ids, places)
}

// countPushes notes with the queues what a committed bundle stored in them.
func (u *txPushes) countPushes() {
	for _, p := range u.parts {
		p.queue.activity.CountPush(len(p.records))
	}
}
