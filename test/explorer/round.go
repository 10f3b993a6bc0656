package explorer

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"time"

	"waggle/internal/testkit"
)

// tickLength is how long a tick lasts, in addition to the injection of its faults.
const tickLength = 500 * time.Millisecond

// roundTimeout ends the run if the explorer itself hangs. A wait for the brokers has a shorter limit.
const roundTimeout = 30 * time.Minute

// round plays one plan.
type round struct {
	*site
	plan      plan
	sequences []*sequence

	// permits are those of the faults, by their index in the plan. They apply to all sequences.
	permits map[int][]*permit
	// outages are the times in which a fault was being injected.
	outages []outage
	// used has the names of the faults and options.
	used map[string]bool
	// inClear says where each marker was seen outside the brokers.
	inClear map[string]string
	// dump is the database after the sequences have drained.
	dump []byte
	// serverLog is that of PostgreSQL, at the end.
	serverLog []byte
}

// play runs the steps and faults, lets the cluster recover, and checks the properties.
func play(t *testing.T, b *builds, p plan) *round {
	watchdog := time.AfterFunc(roundTimeout, func() {
		debug.SetTraceback("all")
		panic("the round hangs; its plan is:\n" + p.String())
	})
	defer watchdog.Stop()

	r := &round{
		site: newSite(t, b, p), plan: p,
		permits: map[int][]*permit{}, used: map[string]bool{}, inClear: map[string]string{},
	}
	r.mayRewind = slices.ContainsFunc(p.faults, func(fault step) bool {
		return slices.ContainsFunc(fault.row.permits, func(p permit) bool { return p.effects&rewinds != 0 })
	})
	r.sequences = newSequences(r.site, p.scripts)
	defer r.eachSequence((*sequence).stop)
	for _, option := range p.options {
		r.used[option.name] = true
	}

	r.eachSequence(func(q *sequence) {
		q.persist("create the queue", q.create)
		q.start()
	})
	r.playTicks()
	r.heal()
	if r.isBroken {
		return r
	}

	if slices.ContainsFunc(p.faults, func(fault step) bool { return fault.row.outage }) {
		r.eachSequence(func(q *sequence) { q.countedFrom = r.now() })
	}
	r.eachSequence((*sequence).release)
	r.awaitRelays()
	r.eachSequence(func(q *sequence) {
		q.locked(func() { q.permits = append(q.permits, r.faultPermits()...) })
		q.finish()
	})

	r.note("the sequences have drained")
	r.checkDoctor()
	r.checkSecrets()
	r.note("the clean-up begins")
	r.checkLeaks()
	r.note("the clean-up has ended")
	r.checkServerErrors()
	r.checkDeadlocks()
	r.revive()
	r.serverLog, _ = os.ReadFile(filepath.Join(r.server.Dir(), "server.log")) // it is only evidence
	return r
}

func (r *round) eachSequence(do func(*sequence)) {
	var running sync.WaitGroup
	for _, q := range r.sequences {
		running.Go(func() { do(q) })
	}
	running.Wait()
}

// hasStepsFrom lets a reduced plan end early.
func (r *round) hasStepsFrom(tick int) bool {
	isLater := func(s step) bool { return s.tick >= tick || s.row.end != nil && s.tick+faultTicks >= tick }
	return slices.ContainsFunc(r.plan.faults, isLater) ||
		slices.ContainsFunc(r.plan.scripts, func(s script) bool { return slices.ContainsFunc(s.steps, isLater) })
}

// playTicks injects the faults while the sequences take their steps.
func (r *round) playTicks() {
	begun := make([]chan struct{}, ticks+faultTicks)
	for tick := range begun {
		begun[tick] = make(chan struct{})
	}
	var steps sync.WaitGroup
	steps.Go(func() { r.eachSequence(func(q *sequence) { q.takeSteps(begun) }) })

	r.note("the steps begin")
	for tick := 0; r.hasStepsFrom(tick); tick++ {
		close(begun[tick])
		r.playTick(tick)
	}
	steps.Wait()
}

func (r *round) playTick(tick int) {
	testkit.Pace(tickLength / 4)
	for index, fault := range r.plan.faults {
		switch {
		case r.isBroken:
		case fault.tick == tick:
			r.permits[index] = permitsOf(fault, r.now())
			r.inject(fault, "begins", fault.row.begin)
			r.used[fault.row.name] = true
		case fault.tick+faultTicks == tick && fault.row.end != nil:
			r.inject(fault, "ends", fault.row.end)
			expire(r.permits[index], r.now())
		}
	}
	testkit.Pace(tickLength * 3 / 4)

	r.searchSpools()
	if !r.isBroken {
		r.revive()
	}
}

func (r *round) inject(fault step, phase string, do func(*site, step)) {
	began := r.now()
	r.note("FAULT %s %s", fault, phase)
	do(r.site, fault)
	r.note("FAULT %s: done", fault)

	if fault.row.outage {
		isRewind := phase == "ends" && fault.row.family == "database"
		r.outages = append(r.outages, outage{span{began, r.now()}, isRewind})
	}
}

func (r *round) faultPermits() []*permit {
	var all []*permit
	for _, permits := range r.permits {
		all = append(all, permits...)
	}
	return all
}

// heal finishes an upgrade, and undoes what the faults have left.
func (r *round) heal() {
	if r.isBroken {
		return
	}
	for _, undo := range r.atHealing {
		undo()
	}

	if r.setup.needsPrevious {
		began := r.now()
		for _, broker := range filter(r.brokers, r.isPrevious) {
			r.replace(broker, r.builds.program)
		}
		r.outages = append(r.outages, outage{span: span{began, r.now()}})
		r.eventually(failedCommand, r.finalize)
	}

	// No restore needs the objects any more. A short delay also makes the leader look for unused ones more often.
	r.eventually(failedCommand, func() error {
		_, err := r.operate("objects", "delete-delay", "10s")
		return err
	})
	r.isHealed.Store(true)
	r.note("the faults have ended")
}

// allFindings returns those about the cluster last, because one about a sequence is easier to reduce.
func (r *round) allFindings() []finding {
	var all []finding
	for _, q := range r.sequences {
		all = append(all, q.findings...)
	}
	return append(all, r.findings...)
}
