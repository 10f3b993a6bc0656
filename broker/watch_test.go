package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/options"
	"waggle/pg"
)

// A lease that ends while a flush decides is not mistaken for one that still holds when the flush's older answer comes.
func TestWhatHappensDuringAClaimIsNotForgotten(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.stopPeriodicPolls(b) // a poll would remove the sets of a group that has no row
	w := b.watch
	q := &queue{id: 1000, options: options.Default}
	p := &partition{id: 1000, queue: 1000, name: "p", lane: b.lanes[0]}
	begin := func() (*readySet, *readyEntry, *claimJob) {
		w.mu.Lock()
		defer w.mu.Unlock()
		s := w.add(q, "g", pg.Group{ID: 1000})
		e := s.entry(p)
		e.mark(5)
		c := newPopCall(PopRequest{Batch: 1}, time.Now())
		return s, e, w.job(s, c, []*readyEntry{e}, nil)
	}
	state := func(e *readyEntry) entryState {
		w.mu.Lock()
		defer w.mu.Unlock()
		return e.state
	}
	write := func() { w.written(q, p, 6, 6) }
	for name, c := range map[string]struct {
		meanwhile func()
		answer    pg.Claiming
		want      entryState
	}{
		"leased":                          {func() {}, pg.Claiming{Outcome: pg.Leased, Remaining: time.Minute, Newest: 5}, leased},
		"leased, but released since":      {func() { w.released(q, p, 1000, 0, 3, false) }, pg.Claiming{Outcome: pg.Leased, Remaining: time.Minute, Newest: 5}, suspect},
		"leased, but a hint came":         {func() { w.touched(p) }, pg.Claiming{Outcome: pg.Leased, Remaining: time.Minute, Newest: 5}, suspect},
		"empty":                           {func() {}, pg.Claiming{Outcome: pg.Empty, Newest: 5}, idle},
		"empty, but written since":        {write, pg.Claiming{Outcome: pg.Empty, Newest: 5}, ready},
		"empty, but a hint came":          {func() { w.touched(p) }, pg.Claiming{Outcome: pg.Empty, Newest: 5}, ready},
		"not visible yet":                 {func() {}, pg.Claiming{Outcome: pg.NotVisible, Remaining: time.Minute, Newest: 5}, delayed},
		"locked by a neighbour":           {func() {}, pg.Claiming{Outcome: pg.Locked, Newest: -1}, ready},
		"beyond what the pop could take":  {func() {}, pg.Claiming{Outcome: pg.Beyond, Newest: 5}, ready},
		"given, and nothing more to give": {func() {}, pg.Claiming{Outcome: pg.Claimed, First: 0, Last: 5, Newest: 5}, leased},
	} {
		s, e, j := begin()
		c.meanwhile()
		w.claimAnswered(j, []pg.Claiming{c.answer})
		require.Equal(t, c.want, state(e), name)
		w.mu.Lock()
		w.remove(s, errGone)
		w.mu.Unlock()
	}
}

func TestAPopGivesUpWhatIsNotThere(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.push(b, "q", "p", 0, 1)
	tb.ackAll(b, "", tb.pop(b, request("q")))
	q := b.catalog.cached(queueKey{DefaultTenant, "q"})
	b.watch.written(q, b.catalog.cachedPartition(partitionKey{q.id, "p"}), 1000, 1000)
	require.Nil(t, tb.pop(b, request("q")), "it would claim the partition again and again")
	tb.push(b, "q", "p", 1, 2)
	require.Equal(t, numbers(1, 2), payloads(tb.pop(b, request("q"))))
}

func TestConsumersAreKnownAfterAConfigure(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.push(b, "q", "p", 0, 1)
	req := request("q")
	req.Group = "g"
	tb.pop(b, req)
	b.catalog.invalidate(queueKey{DefaultTenant, "q"}) // what a configure at another broker does
	for group, want := range map[string]bool{"g": true, "h": false} {
		_, popped, err := b.Consumers(t.Context(), DefaultTenant, "q", group)
		require.NoError(t, err)
		require.Equal(t, want, popped, group)
	}
}

// What an ack says of a cursor is worth nothing once a seek has moved it, however late the ack is answered.
func TestALateReleaseHidesNothing(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	tb.stopPeriodicPolls(tb.brokers[0]) // a poll would remove the set of a group that has no row
	w := tb.brokers[0].watch
	q := &queue{id: 1000, options: options.Default}
	p := &partition{id: 1000, queue: 1000, name: "p", lane: tb.brokers[0].lanes[0]}
	w.mu.Lock()
	s := w.add(q, "g", pg.Group{ID: 1000})
	w.mu.Unlock()
	w.written(q, p, 9, 9)
	claim := func(last int64) (generation int64) {
		w.mu.Lock()
		j := w.job(s, newPopCall(PopRequest{AutoAck: true}, time.Now()), []*readyEntry{s.entry(p)}, nil)
		w.mu.Unlock()
		w.claimAnswered(j, []pg.Claiming{{Outcome: pg.Claimed, Last: last, Newest: 9}})
		return j.generation
	}
	before := claim(9)
	w.cursorsMoved(namedSet{q.id, "g"}, 1, false)
	claim(2)
	w.released(q, p, 1000, before, 9, false)
	w.mu.Lock()
	defer w.mu.Unlock()
	require.Equal(t, ready, s.entry(p).state, "seven are left")
}
