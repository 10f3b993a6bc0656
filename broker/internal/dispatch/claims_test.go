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
	d := idleDispatcher(t)
	q := &catalog.Queue{ID: 1000, Options: options.Default}
	p := &catalog.Partition{ID: 1000, QueueID: 1000, Name: "p"}
	begin := func() (*ReadySet, *readyEntry, *Claim) {
		d.mu.Lock()
		defer d.mu.Unlock()
		s := d.add(q, "g", pg.Group{ID: 1000})
		e := s.entry(p)
		e.mark(5)
		c := callFor(contract.PopRequest{Batch: 1})
		return s, e, d.job(s, c, []*readyEntry{e}, nil)
	}
	state := func(e *readyEntry) entryState {
		d.mu.Lock()
		defer d.mu.Unlock()
		return e.state
	}
	write := func() { d.Appended(q, p, 6, 6, nil) }
	for name, c := range map[string]struct {
		meanwhile func()
		answer    pg.Claiming
		want      entryState
	}{
		"leased": {
			func() {}, pg.Claiming{Outcome: pg.Leased, Remaining: time.Minute, Newest: 5}, leased,
		},
		"leased, but released since": {func() {
			d.Released(q, p, 1000, 0, 3, false)
		}, pg.Claiming{Outcome: pg.Leased, Remaining: time.Minute, Newest: 5}, suspect},
		"leased, but a hint came": {func() {
			d.markHinted(p)
		}, pg.Claiming{Outcome: pg.Leased, Remaining: time.Minute, Newest: 5}, suspect},
		"empty":                    {func() {}, pg.Claiming{Outcome: pg.Empty, Newest: 5}, idle},
		"empty, but written since": {write, pg.Claiming{Outcome: pg.Empty, Newest: 5}, ready},
		"empty, but a hint came": {func() {
			d.markHinted(p)
		}, pg.Claiming{Outcome: pg.Empty, Newest: 5}, ready},
		"not visible yet": {
			func() {}, pg.Claiming{Outcome: pg.NotVisible, Remaining: time.Minute, Newest: 5}, delayed,
		},
		"locked by a neighbour":          {func() {}, pg.Claiming{Outcome: pg.Locked, Newest: -1}, ready},
		"beyond what the pop could take": {func() {}, pg.Claiming{Outcome: pg.Beyond, Newest: 5}, ready},
		"given, and nothing more to give": {
			func() {}, pg.Claiming{Outcome: pg.Claimed, First: 0, Last: 5, Newest: 5}, leased,
		},
	} {
		s, e, j := begin()
		c.meanwhile()
		d.ClaimAnswered(j, []pg.Claiming{c.answer})
		require.Equal(t, c.want, state(e), name)
		d.mu.Lock()
		d.remove(s, contract.ErrGone)
		d.mu.Unlock()
	}
}

// What an ack says of a cursor is worth nothing once a seek has moved it, however late the ack is answered.
func TestALateReleaseHidesNothing(t *testing.T) {
	t.Parallel()
	d := idleDispatcher(t)
	q := &catalog.Queue{ID: 1000, Options: options.Default}
	p := &catalog.Partition{ID: 1000, QueueID: 1000, Name: "p"}
	d.mu.Lock()
	s := d.add(q, "g", pg.Group{ID: 1000})
	d.mu.Unlock()
	d.Appended(q, p, 9, 9, nil)
	claim := func(last int64) (generation int64) {
		d.mu.Lock()
		j := d.job(s, callFor(contract.PopRequest{AutoAck: true}), []*readyEntry{s.entry(p)}, nil)
		d.mu.Unlock()
		d.ClaimAnswered(j, []pg.Claiming{{Outcome: pg.Claimed, Last: last, Newest: 9}})
		return j.generation
	}
	before := claim(9)
	d.reloadSet(namedSet{q.ID, "g"}, 1, false)
	claim(2)
	d.Released(q, p, 1000, before, 9, false)
	d.mu.Lock()
	defer d.mu.Unlock()
	require.Equal(t, ready, s.entry(p).state, "seven are left")
}

func TestAPopThatGivesUpAsItsClaimEndsKnowsOfTheClaim(t *testing.T) {
	t.Parallel()
	d := idleDispatcher(t)
	for err, mayHaveClaimed := range map[error]bool{
		contract.ErrResponseLost: true, pg.ErrUnknownOutcome: true, contract.ErrGone: false,
	} {
		c := callFor(contract.PopRequest{AutoAck: true})
		d.finish(c, Outcome{err: err})
		d.abandon(c)
		require.Equal(t, mayHaveClaimed, c.abandonedClaim, err)
	}
}
