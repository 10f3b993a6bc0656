package readyset

import (
	"iter"
	"time"

	"waggle/broker/internal/catalog"
)

// State says whether a partition is offered to pops, or why not.
type State uint8

const (
	// Idle has no known messages that the group has not been given.
	Idle State = iota
	// Ready probably has messages. Ready partitions are offered in turn.
	Ready
	// Suspect was leased or delayed, which may have ended. It is offered when none is Ready.
	Suspect
	// Claiming belongs to a claim in flight.
	Claiming
	// Leased is held by a consumer of any broker.
	Leased
	// Delayed has messages that are not visible yet.
	Delayed
	// Blocked waits for a cursor, for new options, or for a retry after a lock conflict or a failure.
	Blocked
	// Stalled waits for the object store.
	Stalled

	stateCount
)

// Set has an entry for each partition that the group has heard of. It is not safe for concurrent use.
type Set struct {
	entries map[int64]*Entry
	// inState has the entries of each state but Idle, in the order in which they entered it.
	inState   [stateCount]line
	deadlines deadlines

	// watched names the partitions that pinned pops wait for, and wanted has those that are on offer. There can be
	// thousands of such pops, and as many offers for those of other brokers.
	watched map[string]struct{}
	wanted  map[*Entry]struct{}

	// ownLeases counts this broker's leases that still hold a partition, and ownLeased those partitions.
	ownLeases, ownLeased int
}

// New returns an empty set.
func New() *Set {
	return &Set{entries: map[int64]*Entry{}, watched: map[string]struct{}{}, wanted: map[*Entry]struct{}{}}
}

// Entry returns the partition's entry. A new one is Idle.
func (s *Set) Entry(p *catalog.Partition) *Entry {
	e := s.entries[p.ID]
	if e == nil {
		e = &Entry{set: s, partition: p, next: unknown, newest: unknown}
		s.entries[p.ID] = e
	}
	return e
}

// Find returns the entry of the partition with the row ID, or nil.
func (s *Set) Find(partition int64) *Entry { return s.entries[partition] }

// Len counts the entries.
func (s *Set) Len() int { return len(s.entries) }

// Count counts the entries in a state other than Idle.
func (s *Set) Count(state State) int { return s.inState[state].length }

// Offers counts the entries that are Ready or Suspect.
func (s *Set) Offers() int { return s.Count(Ready) + s.Count(Suspect) }

// OwnLeases counts this broker's leases, and the partitions that they hold.
func (s *Set) OwnLeases() (leases, partitions int) { return s.ownLeases, s.ownLeased }

// In yields the entries in a state other than Idle, in turn. The loop may move the current one to another state.
func (s *Set) In(state State) iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		for e := s.inState[state].first; e != nil; {
			next := e.behind
			if !yield(e) {
				return
			}
			e = next
		}
	}
}

// Watch makes Wanted yield the partition with the name. id is its row ID, or 0 if that is not known.
func (s *Set) Watch(name string, id int64) {
	s.watched[name] = struct{}{}
	if e := s.entries[id]; e != nil && e.IsOffered() {
		s.wanted[e] = struct{}{}
	}
}

// Unwatch undoes all calls of Watch for the name.
func (s *Set) Unwatch(name string) { delete(s.watched, name) }

// Wanted yields the watched entries that are on offer, in any order. The loop may change the current one.
func (s *Set) Wanted() iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		for e := range s.wanted {
			if _, isWatched := s.watched[e.partition.Name]; !isWatched {
				delete(s.wanted, e)
			} else if !yield(e) {
				return
			}
		}
	}
}

// CursorsMoved discards what is known of the group's positions, as after a seek.
func (s *Set) CursorsMoved() {
	for _, e := range s.entries {
		e.next = unknown
		e.mayHaveMore = true
		if e.state == Idle || e.state == Leased || e.state == Delayed || e.state == Stalled {
			e.move(Ready)
		}
	}
}

// MoveAll moves the entries of one state to another, as when a shorter delay has been configured.
func (s *Set) MoveAll(from, to State) {
	for e := range s.In(from) {
		e.move(to)
	}
}

// DoubtLeases takes every lease as possibly ended, including those that the claims in flight will report.
func (s *Set) DoubtLeases() {
	for _, state := range []State{Leased, Claiming} {
		for e := range s.In(state) {
			e.Woken()
		}
	}
}

// ExpireLeases makes the entries Ready whose lease has run out.
func (s *Set) ExpireLeases(now time.Time) {
	for _, state := range []State{Leased, Suspect} {
		for e := range s.In(state) {
			if !e.leasedUntil.IsZero() && now.After(e.leasedUntil) {
				e.next = unknown // its messages are delivered again
				e.move(Ready)
			}
		}
	}
}

// Prune drops the Idle entries that were last tried before the time. Each costs at most one empty claim later.
func (s *Set) Prune(before time.Time) {
	for id, e := range s.entries {
		if e.state == Idle && e.triedAt.Before(before) {
			delete(s.entries, id)
		}
	}
}

// Clear drops all entries. Those that the caller still has are Idle.
func (s *Set) Clear() {
	for _, e := range s.entries {
		e.move(Idle)
	}
	s.entries = map[int64]*Entry{}
}
