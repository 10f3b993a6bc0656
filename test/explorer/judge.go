package explorer

import (
	"fmt"
	"slices"

	"waggle/client"
)

// rule is one way to break a property. Its text begins with the property's number.
type rule string

const (
	lostJob       rule = "1: an acknowledged job was lost"
	lostFlow      rule = "1: an acknowledged flow was lost"
	lostFlowJob   rule = "1: a flow's job was lost"
	lostInCopy    rule = "1: a copy lacks a job"
	lostIncrement rule = "1: a counter lacks a confirmed increment"
	noReason      rule = "1: a job's status does not say why it was lost"
	lostSuspended rule = "1: a suspended job was lost"
	noDeadLetter  rule = "1: a seek or a purge has not made a suspended job a dead letter"
	missedSignal  rule = "1: a wait has missed an acknowledged signal"
	missedMessage rule = "1: a job has missed an acknowledged message"
	missedUndo    rule = "1: a job has failed or was cancelled without the undo of a step"

	refusedRan     rule = "2: a job ran although its send was refused"
	cancelledRan   rule = "2: a job started after it was cancelled"
	falseSuccess   rule = "2: a job is reported as completed, and no handler completed it"
	falseResult    rule = "2: a job has another job's result"
	falseFailure   rule = "2: a job is reported as failed, and nothing made it fail"
	falseFlowState rule = "2: a flow's state does not follow from its jobs"
	falseDuplicate rule = "2: a submit was taken for a duplicate"
	wrongList      rule = "2: a list of jobs is wrong"
	wrongLimit     rule = "2: the removal of a task's limit is reported wrongly"
	wrongFigures   rule = "2: a task's activity has more completions than its handlers"
	changedKey     rule = "2: a replay has changed a job's idempotency key"
	lostHandle     rule = "2: a suspended job is reported as gone"
	falseValue     rule = "2: a step or a wait has a value from elsewhere"
	changedValue   rule = "2: two runs got different values from a step"
	keptSteps      rule = "2: a restart has kept a job's steps"
	earlyWake      rule = "2: a sleep or a wait has ended before its deadline"
	needlessUndo   rule = "2: a step was undone, and nothing made its job fail"

	storedTwice      rule = "3: a job was stored twice"
	completedTwice   rule = "3: a job was delivered after its completion"
	overtaken        rule = "3: a job overtook an earlier one with its key"
	notUnique        rule = "3: two unfinished jobs had the same unique value"
	earlyStage       rule = "3: a stage started before the one before it had ended"
	extraIncrement   rule = "3: a counter has more increments than were sent"
	stepRanAgain     rule = "3: a stored step ran again"
	twoOutcomes      rule = "3: a wait had two outcomes"
	twoSignals       rule = "3: two values of a signal were the first"
	secondChild      rule = "3: a job started its child twice"
	wrongMessage     rule = "3: a job got a message twice or out of order"
	undoneOutOfOrder rule = "3: a step was undone before a later one"
	stepWhileUndoing rule = "3: a step ran while its job was undone"
	exceededLimit    rule = "3: jobs have exceeded a limit, or started during a hold"

	stuck     rule = "4: work is stuck"
	stuckFlow rule = "4: a flow is stopped by a dead letter that does not exist"
	unhealthy rule = "4: doctor finds something that no fault explains"

	crossed  rule = "5: a job reached another queue or tenant"
	revealed rule = "5: a secret is stored in clear"

	serverError   rule = "6: a broker answered with an internal error"
	deadlock      rule = "6: statements were in a deadlock"
	brokerExit    rule = "6: a broker exited or did not start"
	failedCommand rule = "6: a documented procedure failed"

	leaked rule = "7: something outlasts its deleted queue"
)

// finding is a broken rule with its evidence.
type finding struct {
	rule rule
	text string
	// sequence is the index of a script, or wholeCluster.
	sequence int
}

const wholeCluster = -1

// judge collects the findings about one history.
type judge struct {
	*history
	findings []finding
}

// judgeHistory checks properties 1 to 3, as far as they concern one sequence that has drained.
func judgeHistory(h *history) []finding {
	g := &judge{history: h}
	for _, j := range h.jobs {
		g.checkDeliveries(j)
		g.checkOrder(j)
		g.checkListed(j)
		g.checkIdentity(j)
		if j.course != nil {
			g.checkCourse(j)
		}
		if j.flow == nil && !j.ticking {
			g.checkAccountedFor(j)
		}
	}
	for _, f := range h.flows {
		if g.checkChild(f) {
			g.checkFlow(f)
		}
	}
	for _, c := range h.copies {
		g.checkCopy(c)
	}
	for _, removal := range h.limitRemovals {
		g.checkLimitRemoval(removal)
	}
	g.checkActivity()
	g.checkLimits()

	if len(h.duplicateTicks) > 0 && !h.ever(revives|rewinds) {
		g.report(falseDuplicate, "the flows of the ticks %v", h.duplicateTicks)
	}
	if h.counter.final > h.counter.tried {
		g.report(extraIncrement, "%+v", h.counter)
	}
	if h.counter.final < h.counter.confirmed && !h.ever(rewinds) {
		g.report(lostIncrement, "%+v", h.counter)
	}
	return g.findings
}

func (g *judge) report(broken rule, format string, args ...any) {
	g.findings = append(g.findings, finding{rule: broken, text: fmt.Sprintf(format, args...)})
}

func (g *judge) checkDeliveries(j *job) {
	if j.outcome == refused && len(j.runs) > 0 {
		g.report(refusedRan, "%s", j.marker)
	}
	if j.isDeadLetter && !g.mayBeDead(j) {
		g.report(falseFailure, "%s is a dead letter", j.marker)
	}

	for index, later := range j.runs {
		if j.cancelled > 0 && later.asked > j.cancelled && !g.may(repeats|duplicates, j) {
			g.report(cancelledRan, "%s", j.marker)
		}
		for _, earlier := range j.runs[:index] {
			g.checkRepeat(j, earlier, later)
		}
	}
}

func (g *judge) checkRepeat(j *job, earlier, later *run) {
	if earlier.messageID != later.messageID {
		otherTick := j.ticking && (later.transactionID == "" || later.transactionID != earlier.transactionID)
		otherChild := j.flow != nil && j.flow.hasOtherID
		if !otherTick && !otherChild && !g.may(duplicates, j) {
			g.report(storedTwice, "%s is both %s and %s", j.marker, earlier.messageID, later.messageID)
		}
		return
	}

	isAfterTheEnd := earlier.settled > 0 && later.asked > earlier.settled
	isConfirmedTwice := earlier.confirmed > 0 && later.confirmed > 0
	if (isAfterTheEnd || isConfirmedTwice) && !g.may(repeats, j) {
		g.report(completedTwice, "%s, as %s", j.marker, later.messageID)
	}
}

// checkOrder compares a job with those that were acknowledged before it was sent.
func (g *judge) checkOrder(j *job) {
	for _, earlier := range g.jobs {
		if earlier.sent.end > j.sent.begin || earlier.outcome != accepted || earlier == j {
			continue
		}
		unfinished := g.unfinishedUntil(earlier)

		sameKey := j.key != "" && j.key == earlier.key && !earlier.late
		ranEarly := len(j.runs) > 0 && j.runs[0].began < g.heldKeyUntil(earlier)
		if sameKey && g.keepsOrder && ranEarly && !g.may(reorders, earlier) {
			g.report(overtaken, "%s ran before %s had completed", j.marker, earlier.marker)
		}
		if j.unique && earlier.unique && j.outcome == accepted && j.sent.end < unfinished {
			g.report(notUnique, "%s was accepted before %s had completed", j.marker, earlier.marker)
		}
	}
}

// unfinishedUntil returns a moment before which the job has certainly not ended, or 0.
func (g *judge) unfinishedUntil(j *job) moment {
	completion := j.completion()
	if completion == nil || j.isDeadLetter || g.may(loses|cancels|buries|revives|repeats, j) {
		return 0
	}
	return completion.began
}

func (h *history) mayBeDead(j *job) bool { return failedJobs(h, nil, j) || h.may(buries, j) }

func (g *judge) checkAccountedFor(j *job) {
	if j.outcome != accepted {
		return
	}
	wasDiscarded := g.mayBeDead(j) && g.may(discards, j)
	hasEnded := j.completion() != nil || j.isDeadLetter || wasDiscarded
	if !hasEnded && !g.may(loses|cancels, j) {
		g.report(lostJob, "%s", j.marker)
		return
	}
	if j.status == nil {
		return
	}

	g.checkEnding(j, "its status", j.status.State, j.status.Result)
	switch j.status.State {
	case client.JobSettled:
		if !hasEnded && !g.may(forgets, j) && !g.mayBeDead(j) {
			g.report(noReason, "%s is only settled", j.marker)
		}
	case client.JobDropped:
		matches := func(p *permit) bool { return p.reason == j.status.Reason || j.status.Reason == "removed" }
		if !slices.ContainsFunc(g.permitsFor(loses, j), matches) {
			g.report(noReason, "%s was dropped for the reason %q", j.marker, j.status.Reason)
		}
	}
}

// checkEnding compares what a status or a flow says about a job with what has happened to it.
func (g *judge) checkEnding(j *job, source string, state client.JobState, result []byte) {
	isPossible := true
	switch state {
	case client.JobSettled:
		return
	case client.JobCompleted:
		if j.completion() == nil {
			g.report(falseSuccess, "%s, by %s", j.marker, source)
		}
		if owner := markerIn(result); owner != "" && owner != j.marker {
			g.report(falseResult, "%s has %s, by %s", j.marker, result, source)
		}
		return
	case client.JobDeadLettered:
		isPossible = g.mayBeDead(j)
	case client.JobCancelled:
		isPossible = g.may(cancels, j)
	case client.JobDropped, client.JobUnknown:
	default:
		g.report(stuck, "%s is %s, by %s", j.marker, state, source)
		return
	}

	hasCompleted := j.confirmation() != nil && !g.may(revives|repeats|duplicates, j)
	if !isPossible || hasCompleted {
		g.report(falseFailure, "%s is %s, by %s", j.marker, state, source)
	}
}

// checkCopy requires the target's group to get the jobs that were waiting at the source, and no finished one.
func (g *judge) checkCopy(c copied) {
	if g.ever(rewinds) {
		return
	}
	for _, j := range g.jobs {
		wasStored := j.outcome == accepted && j.sent.end < c.begin && !j.late && !j.elsewhere
		wasWaiting := wasStored && (len(j.runs) == 0 || j.runs[0].began > c.end)
		if wasWaiting && !c.markers[j.marker] && !g.may(loses|cancels|buries, j) {
			g.report(lostInCopy, "%s", j.marker)
		}

		done := j.confirmation()
		wasDone := done != nil && done.confirmed < c.begin && !j.ticking
		if wasDone && c.markers[j.marker] && !g.may(repeats|duplicates, j) {
			g.report(completedTwice, "%s, at the target of a copy", j.marker)
		}
	}
}
