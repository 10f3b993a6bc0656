// Package agenda keeps the leader's walks over all partitions from examining idle ones again and again.
//
// A walk first examines every partition, and records when time alone could give it work there. From then on, a round
// examines the partitions whose time has come, those that the statistics pass has seen change, and a small page of all
// others, which finds changes that were not reported.
//
// An agenda only says where to look; the database decides what is deleted. A walk goes back to examining everything
// after an error, while the statistics pass is not running, and when changes may have been missed.
package agenda

import (
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// smallPage is how many partitions a round examines without a reason.
	smallPage = 128
	// maxEntries bounds the memory of an agenda at about 10 MB.
	maxEntries = 200_000
	// staleAfter is how long agendas are used after a statistics pass.
	staleAfter = 30 * time.Second
	// maxDrift is the largest step of the database's clock that leaves the recorded times in use.
	maxDrift = time.Minute
	// maxWait bounds the effect of a wait that a change of options has made too long.
	maxWait = 24 * time.Hour
)

// Feed passes what the statistics pass finds to the agendas. The zero value is ready for concurrent use.
type Feed struct {
	mu      sync.Mutex // guards what follows, and all fields of the agendas
	agendas map[string]*Agenda
	last    Pass
	// passedAt is when the last pass ended, and caughtUpAt when the last one without a backlog did.
	passedAt, caughtUpAt time.Time
}

// Pass describes a statistics pass, in the database's time.
type Pass struct {
	// From and To are the stored progress before and after the pass.
	From, To time.Time
	// Safe is the safe point at its start.
	Safe time.Time
	// Behind says that it has left changes for the next pass.
	Behind bool
}

// Agenda returns an empty agenda, which replaces any of that name.
func (f *Feed) Agenda(name string) *Agenda {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.agendas == nil {
		f.agendas = map[string]*Agenda{}
	}
	f.agendas[name] = &Agenda{feed: f, times: map[int64]time.Time{}}
	return f.agendas[name]
}

// Changed reports partitions whose logs or cursors have changed.
func (f *Feed) Changed(partitions []int64) {
	f.mu.Lock()
	agendas := slices.Collect(maps.Values(f.agendas))
	f.mu.Unlock()

	for _, a := range agendas {
		a.Add(partitions)
	}
}

// Passed reports a pass, after all its calls of Changed.
func (f *Feed) Passed(pass Pass) {
	f.mu.Lock()
	defer f.mu.Unlock()

	drift := pass.Safe.Sub(f.last.Safe.Add(time.Since(f.passedAt)))
	clockStepped := drift.Abs() > maxDrift || pass.From.After(pass.Safe.Add(time.Second))
	if clockStepped || !pass.From.Equal(f.last.To) { // or another broker has made a pass
		for _, a := range f.agendas {
			a.reset()
		}
	}

	f.last = pass
	f.passedAt = time.Now()
	if !pass.Behind {
		f.caughtUpAt = f.passedAt
	}
}

// Agenda says when one walk must examine which partition.
type Agenda struct {
	feed  *Feed
	times map[int64]time.Time
	// round has the partitions whose time had come when this round began, and that have not been examined since.
	round []int64
	// walking says that a walk has begun since the last reset, and complete that it has ended.
	walking, complete bool
}

// Page says which partitions to examine.
type Page struct {
	// Walk is the number of partitions that follow the walk's position.
	Walk int
	// Listed are examined too.
	Listed []int64
	// Planned says that the agenda is in use. The round then ends with this page, unless there is More.
	Planned, More bool
}

// Next returns the page for a walk that stands after a partition, or at 0. Call Record or Reset afterwards.
func (a *Agenda) Next(after int64, size int) Page {
	a.feed.mu.Lock()
	defer a.feed.mu.Unlock()

	if after == 0 {
		a.walking = true
	}
	if !a.complete || time.Since(a.feed.caughtUpAt) > staleAfter {
		return Page{Walk: size}
	}

	if len(a.round) == 0 {
		a.beginRound()
	}
	listed := a.round[:min(len(a.round), size)]
	a.round = a.round[len(listed):]
	return Page{Walk: min(size, smallPage), Listed: listed, Planned: true, More: len(a.round) > 0}
}

// beginRound takes the partitions in random order, so that none always comes last.
func (a *Agenda) beginRound() {
	now := time.Now()
	for partition, at := range a.times {
		if !at.After(now) {
			a.round = append(a.round, partition)
			delete(a.times, partition)
		}
	}
}

// Waits has the seconds until each partition may have work. It leaves out those that must change first.
type Waits map[int64]float64

// Record stores the result of a page. last says that the walk has reached its end.
func (a *Agenda) Record(waits Waits, last bool) {
	a.feed.mu.Lock()
	defer a.feed.mu.Unlock()

	now := time.Now()
	for partition, seconds := range waits {
		wait := min(max(seconds, 0), maxWait.Seconds())
		a.plan(partition, now.Add(time.Duration(wait*float64(time.Second))))
	}
	if last && a.walking {
		a.complete = true
	}
}

// Add has the partitions examined in the next round.
func (a *Agenda) Add(partitions []int64) {
	a.feed.mu.Lock()
	defer a.feed.mu.Unlock()

	for _, partition := range partitions {
		a.plan(partition, time.Time{})
	}
}

// plan keeps an earlier time, which may stand for a change that the caller has not seen.
func (a *Agenda) plan(partition int64, at time.Time) {
	if planned, found := a.times[partition]; !found || at.Before(planned) {
		a.times[partition] = at
	}
	if len(a.times) > maxEntries {
		a.reset()
	}
}

// Reset makes the walk examine every partition again.
func (a *Agenda) Reset() {
	a.feed.mu.Lock()
	defer a.feed.mu.Unlock()
	a.reset()
}

func (a *Agenda) reset() {
	a.times = map[int64]time.Time{}
	a.round = nil
	a.walking, a.complete = false, false
}
