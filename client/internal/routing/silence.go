package routing

import (
	"slices"
	"time"
)

const (
	// quietFor is how long requests wait without any response before their route is checked.
	quietFor = 700 * time.Millisecond
	// witnessAfter is when a check repeats its probe, and probes other routes.
	witnessAfter = 500 * time.Millisecond
	maxWitnesses = 3
	// After a witness has answered, the route has minGrace or graceFactor times the witness's time, whichever is more.
	minGrace    = 500 * time.Millisecond
	graceFactor = 3
	// recentFor is how long a response spares a route the check before a request that cannot be repeated.
	recentFor = 5 * time.Second
)

type watchState struct {
	// waiting counts the requests without a response. quietSince is when the first began, or the last response came.
	waiting    int
	quietSince time.Time
	// isDoubted asks for a check although no request has waited long.
	isDoubted bool
	check     check
}

// check finds out whether a route is silent. Silence counts only while another route answers, because otherwise the
// client or its network may be the slow part. The zero value is no check.
type check struct {
	began time.Time
	// witnessedAt is when the other routes were probed, and verdictAt is set once one of them has answered.
	witnessedAt time.Time
	verdictAt   time.Time
	// failures counts its probes of the route that have ended without an answer. There are two.
	failures int
}

func (c *check) noteFailure(probe Probe) {
	if !c.began.IsZero() && !probe.sentAt.Before(c.began) && probe.witnessOf == nil {
		c.failures++
	}
}

// Verdict is the end of a check.
type Verdict struct {
	// Route is the one that was checked.
	Route *Route
	// IsSilent says that the requests which wait there should go elsewhere.
	IsSilent bool
}

// Began notes that a request waits on the route, until Ended.
func (t *Table) Began(r *Route, now time.Time) {
	r.watching.waiting++
	if r.watching.waiting > 1 {
		return
	}

	r.watching.quietSince = now
	if len(t.routes) > 1 {
		t.wakeBy(now.Add(quietFor))
	}
}

// Ended notes that a request waits no longer.
func (t *Table) Ended(r *Route) { r.watching.waiting-- }

// Heard notes a response from the route's broker. version is its header Waggle-Brokers.
func (t *Table) Heard(r *Route, version string, now time.Time) {
	r.heardAt = now
	r.mayBeOld = version == ""
	r.watching.quietSince = now
	if r.Origin == Learned {
		r.probing.trustedUntil = now.Add(trustFor)
	}
	if !r.watching.check.began.IsZero() {
		t.endCheck(r, false, now)
	}
	t.takeVersion(r, version, now)
}

// Doubt has the route checked, and reports whether a Verdict will follow.
func (t *Table) Doubt(r *Route, now time.Time) bool {
	if !t.HasAlternative(r) || !slices.Contains(t.routes, r) {
		return false
	}

	r.watching.isDoubted = true
	t.wakeBy(now)
	return true
}

// WasHeardLately reports whether a request that cannot be repeated may use the route without a check.
func (t *Table) WasHeardLately(r *Route, now time.Time) bool { return now.Sub(r.heardAt) < recentFor }

func (t *Table) tickCheck(r *Route, now time.Time) {
	c := &r.watching.check
	if c.began.IsZero() {
		t.beginCheck(r, now)
	}

	switch {
	case c.began.IsZero():
	case c.witnessedAt.IsZero():
		if c.failures > 0 || t.isDue(c.began.Add(witnessAfter), now) {
			t.askWitnesses(r, now)
		}
	case c.verdictAt.IsZero():
		if t.isDue(c.witnessedAt.Add(ProbeTimeout), now) {
			t.endCheck(r, false, now)
		}
	case c.failures > 1 || t.isDue(c.verdictAt, now):
		t.condemn(r, now)
	}
}

func (t *Table) beginCheck(r *Route, now time.Time) {
	w := &r.watching
	isQuiet := w.waiting > 0 && t.HasAlternative(r) && t.isDue(w.quietSince.Add(quietFor), now)
	if !isQuiet && !w.isDoubted {
		return
	}

	w.check = check{began: now}
	t.sendProbe(r, nil, now)
}

func (t *Table) askWitnesses(r *Route, now time.Time) {
	r.watching.check.witnessedAt = now
	t.wakeBy(now.Add(ProbeTimeout))
	t.sendProbe(r, nil, now)

	others := slices.DeleteFunc(slices.Clone(t.routes), func(other *Route) bool { return !isAlternative(other, r) })
	slices.SortStableFunc(others, func(a, b *Route) int { return int(t.tierOf(a, now)) - int(t.tierOf(b, now)) })
	for _, witness := range others[:min(len(others), maxWitnesses)] {
		t.sendProbe(witness, r, now)
	}
}

func (t *Table) takeWitness(probe Probe, now time.Time) {
	if probe.witnessOf == nil {
		return
	}

	c := &probe.witnessOf.watching.check
	if c.witnessedAt.Equal(probe.sentAt) && c.verdictAt.IsZero() {
		c.verdictAt = now.Add(max(minGrace, graceFactor*now.Sub(probe.sentAt)))
	}
}

// condemn takes down every route to the silent broker.
func (t *Table) condemn(r *Route, now time.Time) {
	for _, same := range t.routes {
		if same.broker == r.broker && same.health != unproven {
			t.Failed(same, now, false, "it does not respond, while other brokers do")
			t.endCheck(same, true, now)
		}
	}
}

func (t *Table) endCheck(r *Route, isSilent bool, now time.Time) {
	r.watching.check = check{}
	r.watching.isDoubted = false
	r.watching.quietSince = now
	t.work.Checked = append(t.work.Checked, Verdict{Route: r, IsSilent: isSilent})
	t.wakeBy(now)
}
