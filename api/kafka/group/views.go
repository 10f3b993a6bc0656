package group

import (
	"context"
	"sync"
	"time"

	"waggle/api/kafka/group/state"
	"waggle/api/kafka/group/store"
	"waggle/internal/lib/chans"
)

const (
	// viewInterval is how often sessions are renewed and views are compared with the database.
	viewInterval = time.Second
	// maxViewAge ends the use of a view that could not be compared, so that its members learn of an outage.
	maxViewAge = 3 * viewInterval
	// maxViewIdle is how long a view is kept without a request.
	maxViewIdle = 3 * state.HeartbeatInterval
	// maxViewBytes bounds all views together. The heartbeats of further groups take the group's lock.
	maxViewBytes = 128 << 20
)

// views caches the groups of the consumer protocol, and answers the heartbeats that change nothing.
type views struct {
	mu     sync.Mutex // guards everything below, and the times of each view
	groups map[Key]*view
	bytes  int
	// answered has the heartbeats that the database does not know of yet.
	answered map[store.Beat]bool
}

// view is a group after this broker's last transition.
type view struct {
	*store.Snapshot
	key               Key
	bytes             int
	checkedAt, usedAt time.Time
}

func newViews() *views { return &views{groups: map[Key]*view{}, answered: map[store.Beat]bool{}} }

// update must be called in the group's turn. snapshot is nil if the outcome of the transition is unknown.
func (v *views) update(key Key, snapshot *store.Snapshot) {
	v.mu.Lock()
	defer v.mu.Unlock()

	v.drop(v.groups[key])
	if snapshot == nil || len(snapshot.Members) == 0 || !snapshot.UsesConsumerProtocol() {
		return
	}

	const memberOverhead, partitionSize = 1024, 40
	added := &view{Snapshot: snapshot, key: detach(key), checkedAt: time.Now(), usedAt: time.Now()}
	for _, m := range snapshot.Members {
		partitions := len(m.Consumer.Target) + len(m.Consumer.Assigned) + len(m.Consumer.Revoking)
		added.bytes += memberOverhead + 2*len(m.Digest) + partitions*partitionSize
	}
	if v.bytes+added.bytes <= maxViewBytes {
		v.groups[added.key] = added
		v.bytes += added.bytes
	}
}

// drop ignores nil, and a view that has been replaced. The caller holds mu.
func (v *views) drop(old *view) {
	if old != nil && v.groups[old.key] == old {
		delete(v.groups, old.key)
		v.bytes -= old.bytes
	}
}

// use returns the group if it has recently been compared with the database, or nil.
func (v *views) use(key Key) *view {
	v.mu.Lock()
	defer v.mu.Unlock()

	found := v.groups[key]
	if found == nil || time.Since(found.checkedAt) > maxViewAge {
		return nil
	}
	found.usedAt = time.Now()
	return found
}

// members returns those of the group's view, whatever its age.
func (v *views) members(key Key) []*state.Member {
	v.mu.Lock()
	defer v.mu.Unlock()

	if found := v.groups[key]; found != nil {
		return found.Members
	}
	return nil
}

// member returns nil unless the member is cached.
func (v *views) member(key Key, id string) *state.Member {
	found := v.use(key)
	if found == nil {
		return nil
	}
	return found.Member(id)
}

// answer replies to a heartbeat if it changes nothing. It notes any other for the next renewal too, because that one
// may wait long for its turn.
func (v *views) answer(key Key, request *state.Beat) (reply state.Reply, isUnchanged bool) {
	found := v.use(key)
	if found == nil {
		return reply, false
	}

	reply, isUnchanged = found.Unchanged(request)
	if m := found.Member(request.MemberID); m != nil && m.Consumer.Epoch == request.Epoch {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.answered[store.Beat{Key: found.key, MemberID: m.ID}] = true
	}
	return reply, isUnchanged
}

// take returns the views that are in use, and the heartbeats that have been answered since the last call.
func (v *views) take() (used []*view, beats []*heartbeat) {
	v.mu.Lock()
	defer v.mu.Unlock()

	for _, found := range v.groups {
		if time.Since(found.usedAt) > maxViewIdle {
			v.drop(found)
		} else {
			used = append(used, found)
		}
	}
	for beat := range v.answered {
		beats = append(beats, &heartbeat{Beat: beat, done: make(chan struct{})})
	}
	clear(v.answered)
	return used, beats
}

// settle drops the views that the database has outdated, so that their next heartbeat makes a transition. polled has
// the indexes of used.
func (v *views) settle(used []*view, polled []store.Polled, beats []*heartbeat, began time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()

	for i, found := range used {
		found.checkedAt = began
		if i >= len(polled) || polled[i].Token != found.Token {
			v.drop(found)
		}
	}
	for _, beat := range beats {
		if beat.renewal.Group == nil || beat.renewal.Due {
			v.drop(v.groups[beat.Key])
		}
	}
}

func (c *Coordinator) followViews(ctx context.Context) {
	for range chans.Ticks(ctx.Done(), viewInterval) {
		c.topics.EvictIdle()
		c.checkViews(ctx)
	}
}

// checkViews sends at most two statements, whatever the number of groups and members.
func (c *Coordinator) checkViews(ctx context.Context) {
	used, beats := c.views.take()
	if len(beats) > 0 {
		c.record(ctx, beats)
	}
	if len(used) == 0 {
		return
	}

	keys := make([]Key, len(used))
	for i, found := range used {
		keys[i] = found.key
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	began := time.Now()
	polled, err := store.Poll(ctx, c.db, keys)
	if err != nil || time.Since(began) > heartbeatStall {
		c.noteOutage()
	}
	c.views.settle(used, polled, beats, began)
}
