package routing

import "time"

const (
	// ProbeTimeout bounds a probe.
	ProbeTimeout = 3 * time.Second

	firstProbeDelay = time.Second
	// rareProbeDelay is the longest delay for an address that is not expected to answer.
	rareProbeDelay = 30 * time.Second
	// hurriedProbeDelay separates the probes of a client that has no route up.
	hurriedProbeDelay = 200 * time.Millisecond
	// trustFor is how long a learned address counts as its broker's without further evidence.
	trustFor = 15 * time.Second
)

type probeState struct {
	// running counts the probes that have not been reported.
	running int
	sentAt  time.Time
	// dueAt is when a route that is not up gets its next probe, and delay is the wait that led there.
	dueAt time.Time
	delay time.Duration

	// provenID and trustedUntil are set when a learned route proves itself.
	provenID     string
	trustedUntil time.Time
}

// Probe is one request to /health/live.
type Probe struct {
	// Route is where it goes.
	Route *Route
	// Challenge is empty unless the route is learned.
	Challenge string

	proof  string
	sentAt time.Time
	// witnessOf is the route for whose check this probe shows that the client can reach a broker.
	witnessOf *Route
}

// Answer is the response to a probe. The zero value stands for an error, a timeout or a server error.
type Answer struct {
	// IsAnswered says that the status was below 500.
	IsAnswered bool
	// Unready, Proof, BrokerID and Version are the headers Waggle-Unready, -Proof, -Broker and -Brokers.
	Unready, Proof, BrokerID, Version string
}

func (t *Table) sendProbe(r, witnessOf *Route, now time.Time) {
	r.probing.running++
	r.probing.sentAt = now

	probe := Probe{Route: r, sentAt: now, witnessOf: witnessOf}
	if r.Origin == Learned {
		probe.Challenge = r.listing.challenge
		probe.proof = r.listing.member.Proof
	}
	t.work.Probes = append(t.work.Probes, probe)
}

func (t *Table) tickProbe(r *Route, now time.Time) {
	if r.probing.running > 0 {
		return
	}

	dueAt := r.probing.dueAt
	if r.health == up {
		dueAt = r.probing.trustedUntil
	}
	if t.isDue(dueAt, now) {
		t.sendProbe(r, nil, now)
	}
}

func (t *Table) probeNow(r *Route, now time.Time) {
	r.probing.dueAt = now
	r.probing.delay = 0
	t.wakeBy(now)
}

// planFirstProbe waits longer for a route that responds, because brokers before 0.8.0 answer probes even without
// their database.
func (t *Table) planFirstProbe(r *Route, now time.Time) {
	r.probing.delay = min(firstProbeDelay, t.config.DownFor)
	if r.health == failing {
		r.probing.delay = t.config.DownFor
	}

	r.probing.dueAt = now.Add(r.probing.delay)
	t.wakeBy(r.probing.dueAt)
}

func (t *Table) planNextProbe(r *Route, now time.Time) {
	longest := t.config.DownFor
	if r.health == unproven || r.Origin == Learned && !r.listing.unlistedSince.IsZero() {
		longest = rareProbeDelay
	}

	r.probing.delay = min(max(2*r.probing.delay, firstProbeDelay), longest)
	r.probing.dueAt = now.Add(r.probing.delay)
}

// hurryProbes looks for a way out when no route is up. It spares those that respond, which requests can use anyway.
func (t *Table) hurryProbes(now time.Time) {
	if t.any(func(r *Route) bool { return r.isUp(now) }) {
		return
	}

	for _, r := range t.routes {
		soon := r.probing.sentAt.Add(hurriedProbeDelay)
		if soon.Before(now) {
			soon = now
		}
		if t.tierOf(r, now) > tierResponding && soon.Before(r.probing.dueAt) {
			r.probing.dueAt = soon
			t.wakeBy(soon)
		}
	}
}

// Probed takes the outcome of a probe.
func (t *Table) Probed(probe Probe, answer Answer, now time.Time) {
	r := probe.Route
	r.probing.running--
	t.wakeBy(now)

	if answer.IsAnswered && r.Origin == Learned && !t.takeProof(probe, answer, now) {
		t.takeSilence(r, now, "another program or broker process has its address")
		return
	}
	if !answer.IsAnswered {
		t.takeUnanswered(probe, now)
		return
	}

	t.Heard(r, answer.Version, now)
	t.takeWitness(probe, now)
	t.takeAnswer(probe, answer.Unready, now)
}

// Cancelled takes back a probe that was ended without an outcome.
func (t *Table) Cancelled(probe Probe, now time.Time) {
	probe.Route.probing.running--
	t.wakeBy(now)
}

// takeProof reports whether the broker at a learned address is the cluster's.
func (t *Table) takeProof(probe Probe, answer Answer, now time.Time) bool {
	r := probe.Route
	if answer.Proof != probe.proof || answer.BrokerID == "" {
		return false
	}

	// A physical copy of the database has the cluster's keys, so a new process must be listed while anything can list.
	isKnown := answer.BrokerID == r.listing.member.ID || answer.BrokerID == r.probing.provenID
	canList := func(other *Route) bool { return other != r && other.isDirect && other.isUp(now) }
	if !isKnown && t.any(canList) {
		t.refreshAt = now
		return false
	}

	r.probing.provenID = answer.BrokerID
	return true
}

func (t *Table) takeUnanswered(probe Probe, now time.Time) {
	r := probe.Route
	if r.isUp(now) {
		r.watching.check.noteFailure(probe)
		return
	}
	t.takeSilence(r, now, "it does not answer probes")
}

func (t *Table) takeSilence(r *Route, now time.Time, reason string) {
	wasUp := r.health == up
	if r.health != unproven {
		t.Failed(r, now, false, reason)
	}
	if !wasUp {
		t.planNextProbe(r, now)
	}
}

func (t *Table) takeAnswer(probe Probe, unready string, now time.Time) {
	r := probe.Route
	if r.health == up {
		// Behind a load balancer, the next request may reach a broker that is ready.
		if unready != "" && r.isDirect {
			t.Failed(r, now, true, "it is not ready: "+unready)
			r.isOnlyUnready = true
		}
		return
	}

	isEarly := r.health == failing && now.Before(r.probing.dueAt) || probe.sentAt.Before(r.downSince)
	if isEarly {
		return
	}
	if unready != "" {
		if r.health == silent {
			r.health = failing
		}
		t.planNextProbe(r, now)
		return
	}

	r.health = up
	if r.wasReported {
		r.wasReported = false
		t.work.Changes = append(t.work.Changes, Change{Route: r})
	}
}
