package commit

import (
	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/delivery/store"
	"waggle/broker/wireid"
	"waggle/pg"
)

// Queues returns the queue of each partition, after Prepare.
func (u *Tx) Queues() []*catalog.Queue {
	queues := make([]*catalog.Queue, len(u.parts))
	for i, p := range u.parts {
		queues[i] = p.queue
	}
	return queues
}

// CachedQueues returns the cached queues that the items of ItemPushes name. It works even if Prepare has failed.
func (u *Tx) CachedQueues() []*catalog.Queue {
	var queues []*catalog.Queue
	for _, g := range u.pushes {
		if q := u.svc.catalog.Cached(catalog.QueueKey{Tenant: u.tenant, Name: g.queue}); q != nil {
			queues = append(queues, q)
		}
	}
	return queues
}

// FullQueues returns the queues that have reached their maxBytes and would get new messages, after Prepare.
func (u *Tx) FullQueues() []*catalog.Queue {
	var full []*catalog.Queue
	for _, p := range u.parts {
		if len(p.records) > 0 && p.queue.Full() {
			full = append(full, p.queue)
		}
	}
	return full
}

// PushedPartition says where a transaction has appended.
type PushedPartition struct {
	// Queue and Partition are names.
	Queue, Partition string
	// Base is the offset of the first new message, or -1 if all were duplicates.
	Base int64
}

// Partitions lists the partitions, after Check.
func (u *Tx) Partitions() []PushedPartition {
	var partitions []PushedPartition
	for p, a := range u.appended {
		pushed := PushedPartition{Queue: p.queue.Name, Partition: p.partition.Name, Base: -1}
		if a != nil {
			pushed.Base = a.Base
		}
		partitions = append(partitions, pushed)
	}
	return partitions
}

// NewIDs returns, after Check, the ID that each new message will have, by the address of its result.
func (u *Tx) NewIDs() (map[*PushResult]uuid.UUID, error) {
	ids := map[*PushResult]uuid.UUID{}
	for p, a := range u.appended {
		for i, r := range p.records {
			id, err := wireid.Message(a.CreatedAt, a.Base+int64(i), p.partition.ID)
			if err != nil {
				return nil, err
			}
			ids[r.result] = id
		}
	}
	return ids, nil
}

// Places returns the position of the message of each result. A duplicate gets that of its original. Call it after
// Check.
func (u *Tx) Places(tx *pg.BundleTx, results []PushResult) []store.Place {
	byResult := make(map[*PushResult]store.Place, len(results))
	for _, p := range u.parts {
		base := firstUncommitted(tx, p.partition.ID)
		for i, r := range p.records {
			byResult[r.result] = store.Place{Partition: p.partition.ID, Offset: base + int64(i)}
		}
		for _, r := range p.tied {
			byResult[r.result] = byResult[r.leader.result]
		}
		for _, d := range p.duplicates {
			original, _ := wireid.ParseMessage(d.id) // the zero place is not recorded
			byResult[d.record.result] = store.Place{Partition: original.Partition, Offset: original.Offset}
		}
	}

	places := make([]store.Place, len(results))
	for i := range results {
		places[i] = byResult[&results[i]]
	}
	return places
}

// RecordPlaces stores the Places, so that a job can be found by its ID. The arguments are those of PlaceAccepted.
func (u *Tx) RecordPlaces(tx *pg.BundleTx, messages []Accepted, results []PushResult) {
	ids := make([]uuid.UUID, len(messages))
	for i := range messages {
		ids[i] = messages[i].ID
	}
	store.QueueDeferred(tx, ids, u.Places(tx, results))
}

// Count adds the committed messages to their queues' activity.
func (u *Tx) Count() {
	for _, p := range u.parts {
		p.queue.Activity.CountPush(len(p.records))
	}
}
