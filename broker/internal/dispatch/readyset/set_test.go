package readyset

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
)

var (
	now   = time.Unix(1_000_000, 0)
	later = now.Add(time.Minute)
)

func partition(id int64) *catalog.Partition {
	return &catalog.Partition{ID: id, Name: string(rune('a' + id))}
}

// claimed returns an entry whose log ends at offset 5, during its first claim.
func claimed(s *Set, id int64) *Entry {
	e := s.Entry(partition(id))
	e.Appended(5)
	e.BeginClaim(now, false)
	return e
}

// entryIn returns an entry whose log ends at offset 5. Leases and delays end later.
func entryIn(t *testing.T, state State) *Entry {
	e := claimed(New(), 1)
	switch state {
	case Idle:
		e.EndClaim(Result{Outcome: Empty, Newest: 5})
	case Ready:
		e.EndClaim(Result{Outcome: Claimed, Last: 2, Newest: 5})
	case Leased, Suspect:
		e.EndClaim(Result{Outcome: Held, Newest: 5, Until: later})
		if state == Suspect {
			e.Recheck()
		}
	case Delayed:
		e.EndClaim(Result{Outcome: NotVisible, Newest: 5, Until: later})
	case Blocked:
		e.EndClaim(Result{Outcome: NoCursor, Newest: -1})
	case Stalled:
		e.Stall(later, errors.New("unreadable"))
	case Claiming, stateCount:
	}
	require.Equal(t, state, e.State())
	return e
}

func idsIn(s *Set, state State) (ids []int64) {
	for e := range s.In(state) {
		ids = append(ids, e.Partition().ID)
	}
	return ids
}

// Each event is tried in each state. Those that a row does not name must stay as they are.
func TestTransitions(t *testing.T) {
	t.Parallel()
	type to = map[State]State
	always := func(next State) to {
		all := to{}
		for state := range stateCount {
			all[state] = next
		}
		return all
	}

	for _, row := range []struct {
		name  string
		event func(*Entry)
		want  to
	}{
		{"an append", func(e *Entry) { e.Appended(6) }, to{Idle: Ready}},
		{"a known append", func(e *Entry) { e.Appended(5) }, nil},
		{"a wake", (*Entry).Woken, to{Idle: Ready, Leased: Suspect}},
		{"an undone claim", (*Entry).UndoClaim, to{Idle: Ready, Leased: Suspect}},
		{"a page", func(e *Entry) { e.Loaded(time.Time{}) }, to{Idle: Ready}},
		{"a page with a lease", func(e *Entry) { e.Loaded(later) }, to{Idle: Leased}},
		{"consumption elsewhere", func(e *Entry) { e.Consumed(9, now) }, nil},
		{"a release of all", func(e *Entry) { e.Released(5, false) }, to{Ready: Idle, Leased: Idle}},
		{"a release of a part", func(e *Entry) { e.Released(4, false) }, to{Idle: Ready, Leased: Ready}},
		{"a release with a retry", func(e *Entry) { e.Released(5, true) }, to{Idle: Ready, Leased: Ready}},
		{"a recheck", (*Entry).Recheck, to{Idle: Suspect, Leased: Suspect, Delayed: Suspect}},
		{"a new cursor", (*Entry).Unblock, to{Blocked: Ready}},
		{"a failure to create one", func(e *Entry) { e.UnblockAt(later) }, nil},

		{
			"a seek", func(e *Entry) { e.set.CursorsMoved() },
			to{Idle: Ready, Leased: Ready, Delayed: Ready, Stalled: Ready},
		},
		{"doubt of leases", func(e *Entry) { e.set.DoubtLeases() }, to{Leased: Suspect}},
		{"new options", func(e *Entry) { e.set.MoveAll(Delayed, Ready) }, to{Delayed: Ready}},
		{"the last moment of a lease", func(e *Entry) { e.set.ExpireLeases(later) }, nil},
		{"its expiry", func(e *Entry) { e.set.ExpireLeases(later.Add(1)) }, to{Leased: Ready, Suspect: Ready}},
		{"the moment before a deadline", func(e *Entry) { e.set.Advance(later.Add(-1)) }, nil},
		{"the deadline", func(e *Entry) { e.set.Advance(later) }, to{Delayed: Ready, Stalled: Ready}},

		{"a claim", func(e *Entry) { e.BeginClaim(now, false) }, always(Claiming)},
		{"a failed claim", func(e *Entry) { e.FailClaim(later) }, always(Blocked)},
		{"a delay", func(e *Entry) { e.Delay(later) }, always(Delayed)},
		{"a stall", func(e *Entry) { e.Stall(later, nil) }, always(Stalled)},
		{"a download", func(e *Entry) { e.Stall(time.Time{}, nil).End() }, always(Ready)},
		{"a handover", func(e *Entry) { e.HandOver(now) }, always(Idle)},
		{"a deletion", (*Entry).Remove, always(Idle)},
		{"the end of the set", func(e *Entry) { e.set.Clear() }, always(Idle)},
	} {
		for state := range stateCount {
			want, changes := row.want[state]
			if !changes {
				want = state
			}

			e := entryIn(t, state)
			row.event(e)
			assert.Equal(t, want, e.State(), "%s in state %d", row.name, state)
			requireConsistent(t, e.set)
		}
	}
}

func TestAResultIsCombinedWithWhatHappenedDuringItsClaim(t *testing.T) {
	t.Parallel()
	events := []func(*Entry){
		func(*Entry) {}, func(e *Entry) { e.Appended(6) }, (*Entry).Woken, func(e *Entry) { e.Released(5, false) },
	}
	for name, row := range map[string]struct {
		result Result
		// want has the state after nothing, an append, a wake and a release.
		want [4]State
	}{
		"consumed":       {Result{Outcome: Claimed, Last: 5}, [4]State{Idle, Ready, Ready, Ready}},
		"consumed part":  {Result{Outcome: Claimed, Last: 4}, [4]State{Ready, Ready, Ready, Ready}},
		"leased":         {Result{Outcome: Claimed, Lease: &Lease{}}, [4]State{Leased, Leased, Leased, Leased}},
		"empty":          {Result{Outcome: Empty, Newest: 5}, [4]State{Idle, Ready, Ready, Ready}},
		"a shorter log":  {Result{Outcome: Empty, Newest: 2}, [4]State{Idle, Ready, Ready, Ready}},
		"held":           {Result{Outcome: Held}, [4]State{Leased, Leased, Suspect, Suspect}},
		"not visible":    {Result{Outcome: NotVisible, Until: later}, [4]State{Delayed, Delayed, Delayed, Delayed}},
		"locked":         {Result{Outcome: Locked}, [4]State{Ready, Ready, Ready, Ready}},
		"no cursor":      {Result{Outcome: NoCursor}, [4]State{Blocked, Blocked, Blocked, Blocked}},
		"old options":    {Result{Outcome: OutdatedOptions}, [4]State{Blocked, Blocked, Blocked, Blocked}},
		"not reached":    {Result{Outcome: NotReached}, [4]State{Ready, Ready, Ready, Ready}},
		"cache mismatch": {Result{Outcome: CacheMismatch}, [4]State{Ready, Ready, Ready, Ready}},
		"a longer log":   {Result{Outcome: LogGrew}, [4]State{Ready, Ready, Ready, Ready}},
	} {
		for i, event := range events {
			e := claimed(New(), 1)
			event(e)
			e.EndClaim(row.result)
			assert.Equal(t, row.want[i], e.State(), "%s after event %d", name, i)
		}
	}
}

func TestLockConflictsAreRetriedAtOnceAndThenWithADelay(t *testing.T) {
	t.Parallel()
	e := entryIn(t, Ready)
	for conflicts := 1; conflicts <= contendedAfter; conflicts++ {
		require.False(t, e.IsContended())
		e.BeginClaim(now, false)
		e.EndClaim(Result{Outcome: Locked, Until: later})
		require.Equal(t, conflicts <= immediateRetries, e.IsOffered())
	}
	require.True(t, e.IsContended())
	e.Unblock()
	require.Equal(t, later, e.set.NextDeadline(), "only the deadline ends it")

	e.BeginClaim(now, false)
	e.EndClaim(Result{Outcome: Empty})
	require.False(t, e.IsContended())
}

func TestPartitionsTakeTurnsUnlessTheirClaimWasCutShort(t *testing.T) {
	t.Parallel()
	s := New()
	claimed(s, 1).EndClaim(Result{Outcome: NotReached})
	claimed(s, 2).EndClaim(Result{Outcome: Claimed, Last: 1})
	claimed(s, 3).EndClaim(Result{Outcome: CacheMismatch})
	claimed(s, 4).EndClaim(Result{Outcome: LogGrew})
	claimed(s, 5).EndClaim(Result{Outcome: NoCursor})
	s.Find(5).Unblock()
	require.Equal(t, []int64{5, 4, 3, 1, 2}, idsIn(s, Ready))
}

func TestAnEntryIsCertainOnlyWithoutNews(t *testing.T) {
	t.Parallel()
	e := entryIn(t, Ready)
	require.True(t, e.IsCertain())
	require.EqualValues(t, 3, e.Backlog())

	e.BeginClaim(now, false)
	e.EndClaim(Result{Outcome: LogGrew, Newest: -1})
	require.False(t, e.IsCertain())
	e.Appended(6)
	require.True(t, e.IsCertain())
	e.Woken()
	require.False(t, e.IsCertain())
	e.set.CursorsMoved()
	require.Zero(t, e.Backlog())
}

func TestDeadlinesComeInOrderAndEndWithTheirState(t *testing.T) {
	t.Parallel()
	s := New()
	for _, seconds := range []int64{3, 1, 4, 2} {
		s.Entry(partition(seconds)).Delay(now.Add(time.Duration(seconds) * time.Second))
	}
	download := s.Entry(partition(5)).Stall(time.Time{}, nil)

	s.Find(1).BeginClaim(now, false)
	require.Equal(t, now.Add(2*time.Second), s.NextDeadline())
	s.Advance(now.Add(3 * time.Second))
	require.Equal(t, []int64{2, 3}, idsIn(s, Ready))

	s.CursorsMoved()
	require.Zero(t, s.NextDeadline())
	s.Find(5).BeginClaim(now, false)
	download.End()
	require.Equal(t, Claiming, s.Find(5).State(), "the seek has ended the wait")
}

func TestOnlyWatchedOffersAreWanted(t *testing.T) {
	t.Parallel()
	s := New()
	early, late, other := s.Entry(partition(1)), s.Entry(partition(2)), s.Entry(partition(3))
	early.Woken()
	s.Watch("b", 1)
	s.Watch("c", 0)
	late.Woken()
	other.Woken()
	require.ElementsMatch(t, []*Entry{early, late}, slices.Collect(s.Wanted()))

	early.BeginClaim(now, true)
	s.Unwatch("c")
	require.Empty(t, slices.Collect(s.Wanted()))
}

func TestALeaseCountsUntilItsLastPartitionIsReleased(t *testing.T) {
	t.Parallel()
	s, lease := New(), &Lease{ID: uuid.New()}
	claimed(s, 1).EndClaim(Result{Outcome: Claimed, Lease: lease})
	claimed(s, 2).EndClaim(Result{Outcome: Claimed, Lease: lease})
	require.True(t, s.Find(1).IsHeldBy(lease.ID))
	require.False(t, s.Find(1).IsHeldBy(uuid.New()))

	for id, want := range [][2]int{{1, 2}, {1, 1}, {0, 0}} {
		s.Entry(partition(int64(id))).Released(5, false)
		leases, partitions := s.OwnLeases()
		require.Equal(t, want, [2]int{leases, partitions})
	}
	require.False(t, s.Find(1).IsHeldBy(lease.ID))
}

func TestPruneDropsOnlyWhatHasLongBeenIdle(t *testing.T) {
	t.Parallel()
	s := New()
	s.Entry(partition(1)).Consumed(0, later)
	s.Entry(partition(2)).Consumed(0, now)
	claimed(s, 3).EndClaim(Result{Outcome: Held})
	s.Prune(later)
	require.ElementsMatch(t, []int64{1, 3}, slices.Collect(maps.Keys(s.entries)))
}

// requireConsistent compares the set's indexes with its entries.
func requireConsistent(t require.TestingT, s *Set) {
	var counts [stateCount]int
	deadlines, ownLeased := 0, 0
	for _, e := range s.entries {
		counts[e.state]++
		if e.wait != nil && !e.wait.until.IsZero() {
			deadlines++
			require.Same(t, e.wait, s.deadlines[e.wait.index])
		}
		if e.lease != nil {
			ownLeased++
		}
	}

	for state := Ready; state < stateCount; state++ {
		require.Equal(t, counts[state], s.Count(state))
		require.Len(t, idsIn(s, state), counts[state])
	}
	require.Len(t, s.deadlines, deadlines)
	require.Equal(t, ownLeased, s.ownLeased)
}
