package explorer

import (
	"slices"

	"waggle/client"
)

// checkFlow requires a flow's report to agree with what the handlers have done.
func (g *judge) checkFlow(f *flow) {
	first := f.stages[0][0]
	if f.report == nil {
		isAfterBackup := func(p *permit) bool { return jobsAfterTheBackup(g.history, p, first) }
		if first.outcome == accepted && !slices.ContainsFunc(g.permitsFor(rewinds, first), isAfterBackup) {
			g.report(lostFlow, "%s", f.id)
		}
		return
	}

	var waiting, failed int
	for _, j := range slices.Concat(f.stages...) {
		outcome := f.outcomes[j.marker]
		g.checkStart(j, outcome.State)
		if outcome.State == client.JobWaiting {
			waiting++
			continue
		}

		g.checkOutcome(j, outcome)
		if outcome.State != client.JobCompleted {
			failed++
		}
	}

	var follows bool
	switch f.report.State {
	case client.FlowCompleted:
		follows = waiting == 0 && (failed == 0 || f.continues)
	case client.FlowFailed:
		follows = failed > 0 && !f.continues
	case client.FlowCancelled:
		follows = g.may(cancels, first)
	}
	if !follows {
		g.report(falseFlowState, "%s is %s with %d failed and %d waiting jobs", f.id, f.report.State, failed, waiting)
	}
}

// checkStart requires a job to run only after the stage before it.
func (g *judge) checkStart(j *job, state client.JobState) {
	if len(j.runs) == 0 || g.ever(rewinds) {
		return
	}
	if state == client.JobWaiting {
		g.report(earlyStage, "%s has run, and its flow says that it waits", j.marker)
	}

	for _, before := range j.predecessors() {
		completion := before.completion()
		isEarly := completion == nil || j.runs[0].began < completion.began
		if j.flow.continues {
			isEarly = j.runs[0].began < g.unfinishedUntil(before)
		}
		if isEarly {
			g.report(earlyStage, "%s ran before %s had completed", j.marker, before.marker)
		}
	}
}

func (g *judge) checkOutcome(j *job, outcome client.FlowJob) {
	g.checkEnding(j, "its flow", outcome.State, outcome.Result)

	switch outcome.State {
	case client.JobDropped, client.JobUnknown:
		if !g.may(loses, j) {
			g.report(lostFlowJob, "%s is %s: %s", j.marker, outcome.State, outcome.Error)
		}
	case client.JobDeadLettered:
		// A replay resumes a stopped flow, so the dead letter is still there unless it was deleted.
		if j.flow.report.State == client.FlowFailed && !j.isDeadLetter && !g.may(discards, j) {
			g.report(stuckFlow, "%s", j.marker)
		}
	}
}
