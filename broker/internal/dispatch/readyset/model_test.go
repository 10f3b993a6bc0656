package readyset

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const modelLeaseTime = 100 * time.Second

// row is one partition as the database has it.
type row struct {
	entry *Entry
	// newest and committed are offsets. leasedTo is the last one of the lease, which is live before leasedUntil.
	newest, committed, leasedTo int64
	leasedUntil, visibleAt      time.Time
	isLeasedHere, hasCursor     bool
	generation                  int
	// isUndelivered says that no consumer can ack yet, because the result of the claim is on its way.
	isUndelivered bool
	// needsPoll says that a lease has ended without a notice: it has expired, or a seek has ended it.
	needsPoll bool
}

// world runs a set against a model of the database. Whatever the broker learns arrives late, and in any order.
type world struct {
	t      *testing.T
	random *rand.Rand
	now    time.Time
	set    *Set
	rows   []*row
	// inFlight has the notices, claims and results that are on their way.
	inFlight []func()
	// generation is the last one of which the set has heard.
	generation int
	// hasFaults lets claims fail, or meet locks.
	hasFaults bool
}

// After any events, every partition that a claim could take from is offered. Polls repair only the leases that have
// ended in silence, so the rest is a lost wake-up. Claims then consume everything, and end.
func TestNoWakeUpIsLost(t *testing.T) {
	t.Parallel()
	for seed := range uint64(30_000) {
		w := newWorld(t, seed)
		for range 1 + w.random.IntN(60) {
			w.step()
		}
		requireConsistent(t, w.set)

		w.hasFaults = false
		w.quiesce()
		w.requireOffered(fmt.Sprint("without a poll, seed ", seed))
		w.pass(2 * modelLeaseTime)
		w.set.ExpireLeases(w.now)
		for _, r := range w.rows {
			r.needsPoll = false
		}
		w.requireOffered(fmt.Sprint("after a poll, seed ", seed))
		w.requireDrains(seed)
	}
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{t: t, random: rand.New(rand.NewPCG(seed, 0)), now: now, set: New(), hasFaults: true}
	for id := range int64(1 + w.random.IntN(2)) {
		w.rows = append(w.rows, &row{entry: w.set.Entry(partition(id)), newest: -1, committed: -1, hasCursor: id == 0})
	}
	return w
}

func (w *world) step() {
	r := w.rows[w.random.IntN(len(w.rows))]
	switch choice := w.random.IntN(40); {
	case choice < 6:
		w.push(r)
	case choice < 14:
		w.claim(r, w.random.IntN(2) == 0)
	case choice < 16 && w.isDeliverable(r):
		r.lease(w.now, false)
	case choice < 21:
		w.ack(r)
	case choice < 23:
		w.pass([]time.Duration{time.Second, time.Second, modelLeaseTime}[w.random.IntN(3)])
	case choice < 24:
		w.seek()
	case choice < 25:
		w.set.ExpireLeases(w.now)
	case choice < 28:
		r.entry.Recheck()
	default:
		w.deliverOne()
	}
}

func (w *world) send(notice func()) { w.inFlight = append(w.inFlight, notice) }

func (w *world) deliverOne() {
	if len(w.inFlight) > 0 {
		index := w.random.IntN(len(w.inFlight))
		notice := w.inFlight[index]
		w.inFlight = slices.Delete(w.inFlight, index, index+1)
		notice()
	}
}

func (w *world) pass(duration time.Duration) {
	w.now = w.now.Add(duration)
	w.set.Advance(w.now)
	for _, r := range w.rows {
		if !r.leasedUntil.IsZero() && !r.isLeased(w.now) {
			r.leasedUntil, r.needsPoll = time.Time{}, true
		}
	}
}

// push appends here or on a peer, sometimes with a delay.
func (w *world) push(r *row) {
	r.newest++
	if w.random.IntN(8) == 0 {
		r.visibleAt = w.now.Add(2 * time.Second)
	}

	newest := r.newest
	if w.random.IntN(2) == 0 {
		w.send(func() { r.entry.Appended(newest) })
	} else {
		w.send(r.entry.Woken)
	}
}

// ack ends a lease, here or on a peer, and may leave some of its messages.
func (w *world) ack(r *row) {
	if !r.isLeased(w.now) || r.isUndelivered {
		return
	}
	r.committed += w.random.Int64N(r.leasedTo - r.committed + 1)
	r.leasedUntil = time.Time{}
	if !r.isLeasedHere || w.random.IntN(3) == 0 {
		w.send(r.entry.Woken)
		return
	}

	committed, redelivers, generation := r.committed, r.committed < r.leasedTo, r.generation
	w.send(func() {
		if generation < w.generation {
			r.entry.Woken()
		} else {
			r.entry.Released(committed, redelivers)
		}
	})
}

func (w *world) seek() {
	for _, r := range w.rows {
		r.committed = w.random.Int64N(r.newest+2) - 1
		r.needsPoll = r.needsPoll || r.isLeased(w.now)
		r.leasedUntil = time.Time{}
		r.generation++
	}

	generation := w.rows[0].generation
	w.send(func() {
		w.generation = max(w.generation, generation)
		w.set.CursorsMoved()
	})
}

// claim reaches the database later, and its result returns later still.
func (w *world) claim(r *row, isAutoAck bool) {
	if !r.entry.IsOffered() {
		return
	}
	r.entry.BeginClaim(w.now, false)

	w.send(func() {
		if w.hasFaults && w.random.IntN(10) == 0 {
			w.send(func() { r.entry.FailClaim(w.now.Add(time.Second)) })
			return
		}
		result, wait := w.execute(r, isAutoAck)
		w.send(func() { w.endClaim(r, result, wait) })
	})
}

func (w *world) execute(r *row, isAutoAck bool) (_ Result, wait time.Duration) {
	result := Result{Newest: r.newest}
	switch {
	case w.hasFaults && w.random.IntN(8) == 0:
		refusals := []Outcome{Locked, Locked, OutdatedOptions, NotReached, CacheMismatch, LogGrew}
		return Result{Outcome: refusals[w.random.IntN(len(refusals))], Newest: -1}, time.Second
	case !r.hasCursor:
		return Result{Outcome: NoCursor, Newest: -1}, 0
	case r.isLeased(w.now):
		result.Outcome = Held
		return result, r.leasedUntil.Sub(w.now)
	case r.committed == r.newest:
		result.Outcome = Empty
		return result, 0
	case r.visibleAt.After(w.now):
		result.Outcome = NotVisible
		return result, r.visibleAt.Sub(w.now)
	}

	result.Outcome, result.Last = Claimed, min(r.committed+2, r.newest)
	if isAutoAck {
		r.committed = result.Last
	} else {
		r.lease(w.now, true)
		r.isUndelivered = true
		result.Lease = &Lease{}
	}
	return result, modelLeaseTime
}

func (w *world) endClaim(r *row, result Result, wait time.Duration) {
	result.Until = w.now.Add(wait)
	r.entry.EndClaim(result)

	r.isUndelivered = false
	if result.Outcome == NoCursor || result.Outcome == OutdatedOptions {
		w.send(func() {
			r.hasCursor = true
			r.entry.Unblock()
		})
	}
}

func (r *row) lease(now time.Time, isHere bool) {
	r.leasedTo, r.leasedUntil, r.isLeasedHere = min(r.committed+2, r.newest), now.Add(modelLeaseTime), isHere
}

func (r *row) isLeased(now time.Time) bool { return r.leasedUntil.After(now) }

func (w *world) isDeliverable(r *row) bool {
	return r.committed < r.newest && !r.isLeased(w.now) && !r.visibleAt.After(w.now)
}

// quiesce delivers everything, and lets the delays pass.
func (w *world) quiesce() {
	for len(w.inFlight) > 0 {
		w.deliverOne()
	}
	w.pass(3 * time.Second)
}

func (w *world) requireOffered(when string) {
	for _, r := range w.rows {
		isExcused := r.needsPoll && r.entry.State() == Leased
		if w.isDeliverable(r) && !isExcused {
			require.True(w.t, r.entry.IsOffered(), "%s: the row is %+v, and the entry %+v", when, *r, *r.entry)
		}
	}
}

func (w *world) requireDrains(seed uint64) {
	for claims := 0; w.set.Offers() > 0; claims++ {
		require.Less(w.t, claims, 100, "seed %d keeps claiming", seed)
		for _, r := range w.rows {
			w.claim(r, true)
		}
		w.quiesce()
	}
	for _, r := range w.rows {
		require.Equal(w.t, r.newest, r.committed, "seed %d leaves messages", seed)
	}
}
