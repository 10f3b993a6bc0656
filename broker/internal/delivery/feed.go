package delivery

import (
	"container/list"
	"maps"
	"sync"
)

// spareOwners is how many owners of partitions without unread messages a feed may keep.
const spareOwners = 4096

// Feed is the partitions in which a group may have unread messages. The broker's ready set fills it, and the group's
// rounds remove what they find empty. Create it with NewFeed.
type Feed struct {
	mu      sync.Mutex // guards the next three fields
	offered map[int64]news
	// owners has the task of each partition that belongs to one.
	owners map[int64]string
	// bulk are those of them that have the jobs of one value.
	bulk map[int64]struct{}

	// The rest is used only by the group's rounds, which run one at a time.
	order  list.List
	unread map[int64]*list.Element
	// stalled are partitions that a limit keeps from being read.
	stalled map[int64]struct{}
	// fair is the group's setting as of the last claim, and awaitedCursors says that that claim was put off.
	fair, awaitedCursors bool
}

// unreadPartition is an entry of Feed.order.
type unreadPartition struct {
	id int64
	// owner is empty for a shared partition.
	owner string
	// backlog is the number of unread messages when the partition was last visited.
	backlog int64
	news
}

// news is what is known of a partition's unread messages. The zero value says nothing.
type news struct {
	// appended is empty unless the partition is in the feed only because of these offsets.
	appended Span
	// announced is set if that is one message, which a peer has described.
	announced *Announcement
}

func (n news) join(next news) news { return news{appended: n.appended.join(next.appended)} }

// Span is a range of offsets. The zero value stands for an unknown one.
type Span struct {
	// First is the first offset, and End the one after the last.
	First, End int64
}

func (s Span) empty() bool { return s.End <= s.First }

// join returns both spans as one, which is unknown unless next follows s.
func (s Span) join(next Span) Span {
	if s.empty() || next.empty() || s.End != next.First {
		return Span{}
	}
	return Span{First: s.First, End: next.End}
}

// NewFeed returns an empty feed.
func NewFeed() *Feed {
	return &Feed{unread: map[int64]*list.Element{}, stalled: map[int64]struct{}{}}
}

// Offer notes that the partitions may have unread messages. A round sees all of them or none, so that a fair claim
// does not go to the first alone. It is safe for concurrent use.
func (f *Feed) Offer(partitionIDs ...int64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, id := range partitionIDs {
		f.offer(id, news{})
	}
}

// OfferAppended is Offer for messages that this broker has committed and cached.
func (f *Feed) OfferAppended(partitionID int64, appended Span) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.offer(partitionID, news{appended: appended})
}

// OfferAnnounced is Offer for a message that a peer's wake describes.
func (f *Feed) OfferAnnounced(partitionID int64, message Announcement) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.offer(partitionID, news{appended: Span{First: message.Offset, End: message.Offset + 1}, announced: &message})
}

// SetOwner says that a partition belongs to a task, and whether it has only one value. It precedes each offer of such a
// partition. It is safe for concurrent use.
func (f *Feed) SetOwner(partitionID int64, task string, isBulk bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.owners == nil {
		f.owners, f.bulk = map[int64]string{}, map[int64]struct{}{}
	}
	f.owners[partitionID] = task
	if isBulk {
		f.bulk[partitionID] = struct{}{}
	}
}

func (f *Feed) isBulk(partitionID int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	_, isBulk := f.bulk[partitionID]
	return isBulk
}

func (f *Feed) ownerOf(partitionID int64) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.owners[partitionID]
}

// pruneOwners is called with mu held.
func (f *Feed) pruneOwners() {
	if len(f.owners) <= 2*(len(f.unread)+len(f.stalled)+len(f.offered))+spareOwners {
		return
	}

	maps.DeleteFunc(f.owners, func(id int64, _ string) bool {
		_, isOffered := f.offered[id]
		_, isStalled := f.stalled[id]
		return !isOffered && !isStalled && f.unread[id] == nil
	})
	maps.DeleteFunc(f.bulk, func(id int64, _ struct{}) bool { return f.owners[id] == "" })
}

// offer is called with mu held.
func (f *Feed) offer(partitionID int64, latest news) {
	if f.offered == nil {
		f.offered = map[int64]news{}
	}
	if earlier, offered := f.offered[partitionID]; offered {
		latest = earlier.join(latest)
	}
	f.offered[partitionID] = latest
}

// collect takes in the offers. It must run before the transaction reads the log: a later offer may be for a message
// that the transaction does not see.
func (f *Feed) collect() {
	f.mu.Lock()
	f.pruneOwners()
	offered := f.offered
	f.offered = nil
	f.mu.Unlock()

	for id, latest := range offered {
		f.addNews(id, latest)
	}
}

func (f *Feed) add(partitionID int64) { f.addNews(partitionID, news{}) }

func (f *Feed) addNews(partitionID int64, latest news) {
	if _, isStalled := f.stalled[partitionID]; isStalled {
		delete(f.stalled, partitionID)
		latest = news{} // it may have more
	}
	if element := f.unread[partitionID]; element != nil {
		p := element.Value.(*unreadPartition)
		p.news = p.join(latest)
		return
	}
	entry := &unreadPartition{id: partitionID, owner: f.ownerOf(partitionID), news: latest}
	f.unread[partitionID] = f.order.PushBack(entry)
}

func (f *Feed) remove(partitionID int64) {
	if element := f.unread[partitionID]; element != nil {
		f.order.Remove(element)
		delete(f.unread, partitionID)
	}
}

// selection says by its owner whether a partition is of interest.
type selection func(owner string) bool

// first returns up to limit of the selected partitions, in the order of their turns.
func (f *Feed) first(limit int, selects selection) (found []*unreadPartition) {
	for element := f.order.Front(); element != nil && len(found) < limit; element = element.Next() {
		if p := element.Value.(*unreadPartition); selects(p.owner) {
			found = append(found, p)
		}
	}
	return found
}

// has reports whether any partition is selected.
func (f *Feed) has(selects selection) bool { return len(f.first(1, selects)) > 0 }

// isShort reports whether a claim of that many messages may be able to take everything in the partitions.
func isShort(partitions []*unreadPartition, messages int) bool {
	var known int64
	for _, p := range partitions {
		known += max(p.backlog, p.appended.End-p.appended.First)
	}
	return len(partitions) <= MaxDirectClaim && known <= int64(messages)
}

// setSpan records all that is unread in a partition of the feed.
func (f *Feed) setSpan(partitionID int64, unread Span) {
	f.unread[partitionID].Value.(*unreadPartition).news = news{appended: unread}
}

// rotate gives the other partitions their turn first.
func (f *Feed) rotate(partitionID, backlog int64) {
	element := f.unread[partitionID]
	p := element.Value.(*unreadPartition)
	p.backlog, p.news = backlog, news{}
	f.order.MoveToBack(element)
}

func (f *Feed) stall(partitionID int64) {
	f.remove(partitionID)
	f.stalled[partitionID] = struct{}{}
}

// resume returns the stalled partitions that can be read again.
func (f *Feed) resume(r *rules) {
	for id := range f.stalled {
		if r.mayRead(id) && !r.isHeldBulk(f, id) {
			f.add(id)
		}
	}
}

// next returns the first selected partitions that together are likely to hold the number of messages, but no fewer
// than least.
func (f *Feed) next(messages, least int, selects selection) []want {
	var wanted []want
	missing := int64(messages)
	share := missing
	if f.fair {
		least = max(least, messages)
		share = missing/int64(max(f.order.Len(), 1)) + 1
	}

	for element := f.order.Front(); element != nil && (missing > 0 || len(wanted) < least); element = element.Next() {
		p := element.Value.(*unreadPartition)
		if !selects(p.owner) {
			continue
		}
		if !f.fair {
			share = max(missing, 1)
		}
		wanted = append(wanted, want{partition: p.id, messages: int(share)})
		missing -= max(p.backlog, 1)
		if len(wanted) == partitionsPerQuery {
			break
		}
	}
	return wanted
}
