package delivery

import (
	"container/list"
	"sync"
)

// Feed is the partitions in which a group may have unread messages. The broker's ready set fills it, and the group's
// rounds remove what they find empty. Create it with NewFeed.
type Feed struct {
	mu      sync.Mutex // guards offered
	offered map[int64]struct{}

	// The rest is used only by the group's rounds, which run one at a time.
	order  list.List
	unread map[int64]*list.Element
	// stalled maps partitions that stopped at MaxReadAhead to the key of their next message.
	stalled map[int64]uint64
}

// unreadPartition is an entry of Feed.order.
type unreadPartition struct {
	id int64
	// backlog is the number of unread messages when the partition was last visited.
	backlog int64
}

// NewFeed returns an empty feed.
func NewFeed() *Feed {
	return &Feed{unread: map[int64]*list.Element{}, stalled: map[int64]uint64{}}
}

// Offer notes that the partition may have unread messages. It is safe for concurrent use.
func (f *Feed) Offer(partitionID int64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.offered == nil {
		f.offered = map[int64]struct{}{}
	}
	f.offered[partitionID] = struct{}{}
}

// collect takes in the offers. It must run before the transaction reads the log: a later offer may be for a message
// that the transaction does not see.
func (f *Feed) collect() {
	f.mu.Lock()
	offered := f.offered
	f.offered = nil
	f.mu.Unlock()

	for id := range offered {
		f.add(id)
	}
}

func (f *Feed) add(partitionID int64) {
	delete(f.stalled, partitionID)
	if f.unread[partitionID] == nil {
		f.unread[partitionID] = f.order.PushBack(&unreadPartition{id: partitionID})
	}
}

func (f *Feed) remove(partitionID int64) {
	if element := f.unread[partitionID]; element != nil {
		f.order.Remove(element)
		delete(f.unread, partitionID)
	}
}

// rotate gives the other partitions their turn first.
func (f *Feed) rotate(partitionID, backlog int64) {
	element := f.unread[partitionID]
	element.Value.(*unreadPartition).backlog = backlog
	f.order.MoveToBack(element)
}

func (f *Feed) stall(partitionID int64, key uint64) {
	f.remove(partitionID)
	f.stalled[partitionID] = key
}

// resume returns the stalled partitions that can be read again.
func (f *Feed) resume(s *state) {
	for id, key := range f.stalled {
		if s.open < MaxReadAhead || !s.keyIsBusy(id, key) {
			f.add(id)
		}
	}
}

// next returns the first partitions that together are likely to hold the number of messages, but no fewer than least.
func (f *Feed) next(messages, least int) []want {
	var wanted []want
	missing := int64(messages)
	for element := f.order.Front(); element != nil && (missing > 0 || len(wanted) < least); element = element.Next() {
		p := element.Value.(*unreadPartition)
		wanted = append(wanted, want{partition: p.id, messages: int(max(missing, 1))})
		missing -= max(p.backlog, 1)
		if len(wanted) == partitionsPerQuery {
			break
		}
	}
	return wanted
}
