package explorer

import (
	"slices"
	"strings"

	"waggle/client"
)

// checkMail requires a job to get its messages once and in order, and to time out only if the next was not there.
func (g *judge) checkMail(j *job, c *call) {
	values := c.value
	if j.course.wait == aRace {
		_, values, _ = strings.Cut(values, ":")
	}
	mayLoseMail := g.ever(rewinds) || g.may(restarts|duplicates, j)

	for i, value := range strings.Split(values, ",") {
		isOfSend := func(s *send) bool { return s.value == value }
		switch index := slices.IndexFunc(j.course.mail, isOfSend); {
		case value == timeIsUp:
			if !mayLoseMail && g.wasMailedInTime(j, i) {
				g.report(missedMessage, "%s got %q", j.marker, c.value)
			}
		case index < 0:
			g.report(falseValue, "%s got the message %q", j.marker, value)
		case index != i && !mayLoseMail:
			g.report(wrongMessage, "%s got %q", j.marker, c.value)
		}
	}
}

// wasMailedInTime uses the earliest moment at which a wait for a message can have timed out.
func (g *judge) wasMailedInTime(j *job, index int) bool {
	if index >= len(j.course.mail) || g.ever(shifts) {
		return false
	}
	first := firstOf(j.course.calls, func(other *call) bool { return other.name == theWait })
	s := j.course.mail[index]
	return s.outcome == accepted && s.end < first.begin+mailTimeout
}

// checkUndos requires the undos of a job that has failed or was cancelled to run, latest first, and no others.
func (g *judge) checkUndos(j *job) {
	for _, u := range j.course.undos {
		isSource := func(c *call) bool { return c.name == u.step && c.computed == u.value }
		if !slices.ContainsFunc(j.course.calls, isSource) {
			g.report(falseValue, "%s undid step %s with %q", j.marker, u.step, u.value)
		}
		if !g.mayBeDead(j) && !g.may(cancels, j) {
			g.report(needlessUndo, "%s, step %s", j.marker, u.step)
		}
	}

	// These let a job end without a failure of its handler, or have steps in several lives.
	if g.ever(rewinds) || g.may(loses|buries|revives|repeats|duplicates|restarts|discards, j) {
		return
	}
	g.checkUndoOrder(j)

	hasFailed := j.isDeadLetter || j.status != nil && j.status.State == client.JobCancelled
	for _, c := range j.course.calls {
		isStep := c.name == firstStep || c.name == lastStep
		if hasFailed && isStep && c.value != "" && j.course.undoOf(c.name) == nil {
			g.report(missedUndo, "%s, step %s", j.marker, c.name)
			return
		}
	}
}

func (g *judge) checkUndoOrder(j *job) {
	first, last := j.course.undoOf(firstStep), j.course.undoOf(lastStep)
	if first != nil && last != nil && first.at < last.at {
		g.report(undoneOutOfOrder, "%s", j.marker)
	}
	if len(j.course.undos) == 0 {
		return
	}

	began := j.course.undos[0].at
	if slices.ContainsFunc(j.course.calls, func(c *call) bool { return c.computed != "" && c.run.began > began }) {
		g.report(stepWhileUndoing, "%s", j.marker)
	}
	if j.status != nil && j.status.State == client.JobCompleted {
		g.report(falseSuccess, "%s, although it was undone", j.marker)
	}
}

// undoOf returns the first call of a step's undo, or nil.
func (c *course) undoOf(step string) *undo {
	return firstOf(c.undos, func(u *undo) bool { return u.step == step })
}

// wasUndoneAndRevived reports whether a replay or a seek may have found the job's steps forgotten after their undos.
func (g *judge) wasUndoneAndRevived(j *job, during span) bool {
	isWithin := func(u *undo) bool { return u.at > during.begin && u.at < during.end }
	return slices.ContainsFunc(j.course.undos, isWithin) && g.may(revives|repeats|duplicates|rewinds, j)
}
