package explorer

import (
	"slices"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
)

// checkCourse judges the steps and the wait of a job.
func (g *judge) checkCourse(j *job) {
	for index, later := range j.course.calls {
		for _, earlier := range j.course.calls[:index] {
			g.compareCalls(j, earlier, later)
		}

		switch {
		case later.value == "":
		case later.name == theWait:
			g.checkWait(j, later)
		default:
			g.checkStep(j, later)
		}
	}
	g.checkSends(j)
	g.checkSuspension(j)
	if j.course.hasUndos {
		g.checkUndos(j)
	}
}

// compareCalls requires what one run was given to hold for the others. A job that was stored twice is two jobs.
func (g *judge) compareCalls(j *job, earlier, later *call) {
	isSame := earlier.name == later.name && earlier.run.idempotencyKey == later.run.idempotencyKey
	if !isSame || earlier.value == "" || g.mayRestart(j, span{earlier.run.began, max(earlier.end, later.end)}) {
		return
	}

	// A run that has lost its lease may have read the steps before this one was stored.
	if later.computed != "" && later.run.began > earlier.end {
		g.report(stepRanAgain, "%s, step %s", j.marker, later.name)
		return
	}
	if later.value == "" || later.value == earlier.value {
		return
	}

	broken := changedValue
	if later.name == theWait {
		broken = twoOutcomes
	}
	g.report(broken, "%s got %q and %q", j.marker, earlier.value, later.value)
}

// mayRestart reports whether the job's steps may have been forgotten within a time.
func (g *judge) mayRestart(j *job, during span) bool {
	return g.wasUndoneAndRevived(j, during) || slices.ContainsFunc(g.permitsFor(restarts, j), func(p *permit) bool {
		return p.begin < during.end && p.end > during.begin
	})
}

// checkStep requires a value that this step of this job has computed, since its last restart.
func (g *judge) checkStep(j *job, c *call) {
	isSource := func(other *call) bool { return other.name == c.name && other.computed == c.value }
	source := firstOf(j.course.calls, isSource)
	if source == nil {
		g.report(falseValue, "%s got %q from step %s", j.marker, c.value, c.name)
		return
	}

	isBetween := func(restart moment) bool { return source.end < restart && restart < c.run.began }
	if slices.ContainsFunc(j.course.restarts, isBetween) && !g.may(rewinds|repeats, j) {
		g.report(keptSteps, "%s got %q", j.marker, c.value)
	}
}

func (g *judge) checkWait(j *job, c *call) {
	switch {
	case j.course.wait == stepinfo.KindRun:
		g.checkChildOutcome(j, c)
	case j.course.wait == stepinfo.KindReceive, j.course.wait == aRace:
		g.checkMail(j, c)
	case c.value == timeIsUp:
		g.checkDeadline(j, c)
	default:
		canHaveWon := func(s *send) bool { return s.value == c.value && (s.isFirst || s.outcome == unknown) }
		if !slices.ContainsFunc(j.course.sends, canHaveWon) {
			g.report(falseValue, "%s got the signal %q", j.marker, c.value)
		}
	}
}

// checkDeadline uses the earliest moment at which the deadline can be. A slow machine only makes it later.
func (g *judge) checkDeadline(j *job, c *call) {
	if g.ever(shifts) {
		return
	}
	first := firstOf(j.course.calls, func(other *call) bool { return other.name == theWait })
	deadline := first.begin + j.course.duration

	wasInTime := func(s *send) bool { return s.outcome == accepted && s.end < deadline }
	switch {
	case c.end < deadline:
		g.report(earlyWake, "%s, by %s", j.marker, deadline-c.end)
	case slices.ContainsFunc(j.course.sends, wasInTime) && !g.ever(rewinds):
		g.report(missedSignal, "%s has timed out", j.marker)
	}
}

func (g *judge) checkChildOutcome(j *job, c *call) {
	stages := j.course.child.stages
	if c.value == childFailed {
		mayFail := func(child *job) bool { return g.mayBeDead(child) || g.may(loses|cancels, child) }
		if !slices.ContainsFunc(slices.Concat(stages...), mayFail) {
			g.report(falseFailure, "the child of %s", j.marker)
		}
		return
	}

	last := stages[len(stages)-1][0]
	completion := last.completion()
	if markerIn([]byte(c.value)) != last.marker || completion == nil || completion.began > c.end {
		g.report(falseValue, "%s got %q from its child", j.marker, c.value)
	}
}

// checkSends requires one first value, of which later senders are told.
func (g *judge) checkSends(j *job) {
	count := func(matches func(*send) bool) int { return len(filter(j.course.sends, matches)) }
	firsts := count(func(s *send) bool { return s.isFirst })
	acknowledged := count(func(s *send) bool { return s.outcome == accepted })
	uncertain := count(func(s *send) bool { return s.outcome == unknown })

	if firsts > 1 && !g.ever(rewinds) {
		g.report(twoSignals, "%s has %d", j.marker, firsts)
	}
	if acknowledged > 0 && firsts+uncertain == 0 {
		g.report(falseDuplicate, "the signal of %s", j.marker)
	}
}

// checkSuspension judges a job that was seen suspended. Nothing that removes its message may end it from then on.
func (g *judge) checkSuspension(j *job) {
	since := slices.Index(j.course.states, client.JobSuspended)
	if since < 0 || g.ever(rewinds) {
		return
	}

	if len(j.course.escapes) > 0 && !g.may(discards, j) {
		g.report(noDeadLetter, "%s, after the steps %q", j.marker, j.course.escapes)
	}

	hasVanished := func(state client.JobState) bool {
		return state == client.JobSettled || state == client.JobDropped || state == client.JobUnknown
	}
	mayBeForgotten := g.may(cancels|discards, j) || g.mayBeDead(j) && (g.hasShortHistory || g.may(revives, j))
	if slices.ContainsFunc(j.course.states[since:], hasVanished) && !mayBeForgotten {
		g.report(lostHandle, "%s was %v", j.marker, j.course.states[since:])
	}

	isAccountedFor := j.completion() != nil || j.isDeadLetter || failedJobs(g.history, nil, j)
	if !isAccountedFor && !g.may(cancels|discards|revives, j) {
		g.report(lostSuspended, "%s", j.marker)
	}
}

// checkChild requires one child for each job. It reports whether the flow's jobs can be judged.
func (g *judge) checkChild(f *flow) bool {
	if f.hasOtherID && !g.may(duplicates|restarts, f.parent) {
		g.report(secondChild, "of %s", f.parent.marker)
	}
	return !f.hasOtherID
}

// heldKeyUntil returns a moment before which the job has certainly not released its key, or 0.
func (g *judge) heldKeyUntil(j *job) moment {
	until := g.unfinishedUntil(j)
	suspension := firstOf(j.runs, func(r *run) bool { return r.verdict == suspend })
	if suspension != nil {
		return min(until, suspension.began)
	}
	return until
}
