package dispatch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/options"
	"waggle/pg"
)

// A lease that ends while a flush decides is not mistaken for one that still holds when the flush's older answer comes.
func TestWhatHappensDuringAClaimIsNotForgotten(t *testing.T) {
	t.Parallel()
	w := idleDispatcher(t)
	q := &catalog.Queue{ID: 1000, Options: options.Default}
	p := &catalog.Partition{ID: 1000, QueueID: 1000, Name: "p"}
	begin := func() (*ReadySet, *readyEntry, *Claim) {
		w.mu.Lock()
		defer w.mu.Unlock()
		s := w.add(q, "g", pg.Group{ID: 1000})
		e := s.entry(p)
		e.mark(5)
		c := callFor(contract.PopRequest{Batch: 1})
		return s, e, w.job(s, c, []*readyEntry{e}, nil)
	}
	state := func(e *readyEntry) entryState {
		w.mu.Lock()
		defer w.mu.Unlock()
		return e.state
	}
	write := func() { w.Appended(q, p, 6, 6, nil) }
	for name, c := range map[string]struct {
		meanwhile func()
		answer    pg.Claiming
		want      entryState
	}{
		"leased":                          {func() {}, pg.Claiming{Outcome: pg.Leased, Remaining: time.Minute, Newest: 5}, leased},
		"leased, but released since":      {func() { w.Released(q, p, 1000, 0, 3, false) }, pg.Claiming{Outcome: pg.Leased, Remaining: time.Minute, Newest: 5}, suspect},
		"leased, but a hint came":         {func() { w.markHinted(p) }, pg.Claiming{Outcome: pg.Leased, Remaining: time.Minute, Newest: 5}, suspect},
		"empty":                           {func() {}, pg.Claiming{Outcome: pg.Empty, Newest: 5}, idle},
		"empty, but written since":        {write, pg.Claiming{Outcome: pg.Empty, Newest: 5}, ready},
		"empty, but a hint came":          {func() { w.markHinted(p) }, pg.Claiming{Outcome: pg.Empty, Newest: 5}, ready},
		"not visible yet":                 {func() {}, pg.Claiming{Outcome: pg.NotVisible, Remaining: time.Minute, Newest: 5}, delayed},
		"locked by a neighbour":           {func() {}, pg.Claiming{Outcome: pg.Locked, Newest: -1}, ready},
		"beyond what the pop could take":  {func() {}, pg.Claiming{Outcome: pg.Beyond, Newest: 5}, ready},
		"given, and nothing more to give": {func() {}, pg.Claiming{Outcome: pg.Claimed, First: 0, Last: 5, Newest: 5}, leased},
	} {
		s, e, j := begin()
		c.meanwhile()
		w.ClaimAnswered(j, []pg.Claiming{c.answer})
		require.Equal(t, c.want, state(e), name)
		w.mu.Lock()
		w.remove(s, contract.ErrGone)
		w.mu.Unlock()
	}
}

// What an ack says of a cursor is worth nothing once a seek has moved it, however late the ack is answered.
func TestALateReleaseHidesNothing(t *testing.T) {
	t.Parallel()
	w := idleDispatcher(t)
	q := &catalog.Queue{ID: 1000, Options: options.Default}
	p := &catalog.Partition{ID: 1000, QueueID: 1000, Name: "p"}
	w.mu.Lock()
	s := w.add(q, "g", pg.Group{ID: 1000})
	w.mu.Unlock()
	w.Appended(q, p, 9, 9, nil)
	claim := func(last int64) (generation int64) {
		w.mu.Lock()
		j := w.job(s, callFor(contract.PopRequest{AutoAck: true}), []*readyEntry{s.entry(p)}, nil)
		w.mu.Unlock()
		w.ClaimAnswered(j, []pg.Claiming{{Outcome: pg.Claimed, Last: last, Newest: 9}})
		return j.generation
	}
	before := claim(9)
	w.reloadSet(namedSet{q.ID, "g"}, 1, false)
	claim(2)
	w.Released(q, p, 1000, before, 9, false)
	w.mu.Lock()
	defer w.mu.Unlock()
	require.Equal(t, ready, s.entry(p).state, "seven are left")
}

func TestAPopThatGivesUpAsItsClaimEndsKnowsOfTheClaim(t *testing.T) {
	t.Parallel()
	w := idleDispatcher(t)
	for err, mayHaveClaimed := range map[error]bool{contract.ErrResponseLost: true, pg.ErrUnknownOutcome: true, contract.ErrGone: false} {
		c := callFor(contract.PopRequest{AutoAck: true})
		w.finish(c, Outcome{err: err})
		w.abandon(c)
		require.Equal(t, mayHaveClaimed, c.abandonedClaim, err)
	}
}

func TestClaimsGrowWithTheShareOfSkippedRecordsUpToALimit(t *testing.T) {
	t.Parallel()
	var s ReadySet
	widened := func(batch int) pg.Claim {
		claim := pg.Claim{Batch: batch}
		s.widen(&claim)
		return claim
	}
	require.Equal(t, pg.Claim{Batch: 10}, widened(10))

	for range 10 {
		s.learnStride(1000, 10)
	}
	require.InDelta(t, 1250, widened(10).Batch, 5)
	require.Equal(t, pg.Claim{Batch: maxScanRecords, MaxBytes: maxScanBytes}, widened(1000))

	for range 10 {
		s.learnStride(10, 10)
	}
	require.Equal(t, pg.Claim{Batch: 10}, widened(10))
}
