package delivery

import (
	"fmt"
	"slices"
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/internal/domain/jobinfo"
)

// A replay is a replayed dead letter or a woken job. It is an open message at its original offset. Its body is in
// waggle.replay, so retention and compaction do not affect it, and the group's cursor and maxOpen ignore it.

const (
	// maxOpenReplays bounds the replays that are open messages at a time, unless the group is routed. The others wait
	// in their table.
	maxOpenReplays = 10_000
	// lowestReplayLimit is the limit that is near at maxOpenReplays.
	lowestReplayLimit = 12_000
	// replaysPerRound is how many replays one round opens.
	replaysPerRound = 1000
	// replaySearchLifetime limits the delay of a replay that was added while the clock was behind.
	replaySearchLifetime = time.Minute
)

// replaySearch says where to look for new replays, because a held snapshot keeps the index entries of all the opened
// ones. Replays get their time under the group's lock, so none commits behind a bound that was read under that lock.
type replaySearch struct {
	from    store.ReplayBound
	expires time.Time
}

// replaySearch continues the last search, or begins at the start.
func (g *Group) replaySearch() replaySearch {
	last := g.lastReplaySearch.Load()
	if last == nil || time.Now().After(last.expires) {
		return replaySearch{expires: time.Now().Add(replaySearchLifetime)}
	}
	return *last
}

// renewReplaySearch trusts the last bound again, after a poll from the start has found no new replay.
func (g *Group) renewReplaySearch() {
	if last := g.lastReplaySearch.Load(); last != nil {
		renewed := &replaySearch{from: last.from, expires: time.Now().Add(replaySearchLifetime)}
		g.lastReplaySearch.CompareAndSwap(last, renewed)
	}
}

// OpenReplays runs a round, which makes new replays open messages and wakes waiting pops. Any other round would too.
func (g *Group) OpenReplays() error {
	return g.await(&request{items: 1, apply: func(*rules) error { return nil }})
}

// openReplays must run before the transaction settles any message.
func (t *Tx) openReplays() error {
	// The bound was read before this transaction's changes, so it also holds after a rollback.
	from := t.lock.Locked.ReplayBound
	t.group.lastReplaySearch.Store(&replaySearch{from: from, expires: t.replays.expires})

	room := min(t.rules.roomForReplays(), replaysPerRound)
	t.reader.newReplays = t.lock.Locked.NewReplays
	switch {
	case !t.lock.Locked.NewReplays, room <= 0 && !t.rules.routed:
		return nil
	case room <= 0:
		return t.openUncrowded()
	}

	r := t.reader
	replays, err := store.OpenReplays(r.ctx, r.tx, r.group.Queue, r.group.Name, from, room)
	if err != nil {
		return err
	}
	r.newReplays = len(replays) == room
	t.rules.admitReplays(replays)
	return nil
}

// replayLimit is to the replays of a routed group what maxOpen is to the messages of its log.
func (r *rules) replayLimit() int { return max(r.jobs.MaxOpen, lowestReplayLimit) }

// roomForReplays returns how many replays may be opened, oldest first. A routed group opens all its replayed dead
// letters, whose number is bounded, since those of a held task must not block the others.
func (r *rules) roomForReplays() int {
	switch {
	case !r.routed:
		return maxOpenReplays - r.replays
	case !r.jobs.Suspends:
		return replaysPerRound
	default:
		return jobinfo.NearLimit(r.replayLimit()) - r.replays
	}
}

// openUncrowded lets replays pass the woken jobs of partitions that have filled the group with held or retrying ones.
func (t *Tx) openUncrowded() error {
	r := t.rules
	var crowded []int64
	for id, p := range r.partitions {
		open, leased := len(p.byOffset)-p.messages.Len(), p.inFlight-p.leased
		if !jobinfo.MayOpen(r.replayLimit(), r.replays, open, open-leased) {
			crowded = append(crowded, id)
		}
	}

	const share = 8
	maxWoken := min(max((r.replayLimit()-r.replays)/share, 1), replaysPerRound)
	replays, err := store.OpenUncrowded(t.reader.ctx, t.reader.tx, t.group.Queue, crowded, maxWoken, replaysPerRound)
	r.admitReplays(replays)
	return err
}

func (r *rules) admitReplays(replays []store.NewReplay) {
	turn := r.nextTurn()
	for _, replay := range replays {
		r.admitReplay(replay, turn)
	}
}

func (r *rules) admitReplay(replay store.NewReplay, turn int64) {
	r.freed, r.openedReplays = true, true

	// After a seek, the message may have been read from the log again. One delivery then serves both.
	if m := r.find(replay.Partition, replay.Offset); m != nil {
		next := m.status
		next.replayed = true
		r.update(m, next)
		return
	}

	record := &Record{
		Partition: replay.Partition, Offset: replay.Offset,
		key: uint64(replay.KeyHash), id: hashID(replay.TransactionID),
	}
	initial := status{replayed: true, attempts: replay.Attempts, failures: replay.Failures}
	if replay.Woken {
		initial.stamp = turn
	}
	if r.routed && replay.Task != "" {
		initial.route = route{Known: true, Task: replay.Task}
	}
	r.admit(record, initial)
}

func (r *reader) unopenedReplay(at store.Place) (jobinfo.Standing, error) {
	if r.unopened != nil || !r.newReplays {
		return r.unopened[at], nil
	}

	r.queries++
	found, err := store.HasReplay(r.ctx, r.tx, r.group.Name, at)
	if !found {
		return jobinfo.Standing{}, err
	}
	return jobinfo.Standing{State: jobinfo.Ready}, nil
}

// replayContent returns nil if the replay no longer exists.
func (r *reader) replayContent(m *message) (*Record, error) {
	place := m.place()
	if r.replays[place] == nil {
		places := []store.Place{place}
		if first := slices.Index(r.pendingReplays, place); first >= 0 {
			places = r.pendingReplays[first:]
		}
		if err := r.readReplays(places); err != nil {
			return nil, err
		}
	}
	stored := r.replays[place]
	if stored == nil {
		return nil, nil
	}

	content, err := r.config.Replay(r.group, place.Partition, stored)
	if err != nil {
		cause := fmt.Errorf("replay of offset %d of partition %d: %w", place.Offset, place.Partition, err)
		return nil, &UnreadableError{Cause: cause}
	}
	r.bytes += max(len(content.Payload)-len(stored.Payload), 0) // an encrypted payload is compressed
	return newRecord(place.Partition, place.Offset, content), nil
}

func (r *reader) readReplays(places []store.Place) error {
	r.queries++
	found, err := store.ReadReplays(r.ctx, r.tx, r.group.Name, places, bytesPerQuery)
	if err != nil {
		return err
	}

	r.pendingReplays = nil
	for i := range found {
		replay := &found[i]
		if replay.Payload == nil {
			r.pendingReplays = append(r.pendingReplays, replay.Place)
			continue
		}
		r.keepReplay(replay)
	}
	return nil
}

func (r *reader) keepReplay(replay *store.Replay) {
	if r.replays == nil {
		r.replays = map[store.Place]*store.Replay{}
	}
	r.replays[replay.Place] = replay
	r.bytes += len(replay.Payload)
}
