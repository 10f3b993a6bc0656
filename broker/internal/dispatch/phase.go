package dispatch

// phase is the state of a call.
type phase uint8

const (
	// created has not been passed to Serve yet.
	created phase = iota
	// waiting can be given a claim.
	waiting
	// claiming has a claim in flight.
	claiming
	// overdue is waiting after the call's time is over. It ends once nothing more can be expected.
	overdue
	// overdueClaiming is claiming after that time.
	overdueClaiming
	// leaving has been dismissed during a claim. It ends with that claim's messages, if there are any.
	leaving
	// finished has its outcome. What a claim in flight brings is given back.
	finished
)

// event moves a call from one phase to the next.
type event uint8

const (
	admitted event = iota
	claimBegan
	claimEnded
	timeRanOut
	// dismissed ends the call, but not during a claim.
	dismissed
	// decided ends it at once.
	decided
)

// transitions has the phase that follows each event. Any other event leaves the phase as it is.
var transitions = [...][decided + 1]phase{
	created:         {admitted: waiting, decided: finished},
	waiting:         {claimBegan: claiming, timeRanOut: overdue, dismissed: finished, decided: finished},
	claiming:        {claimEnded: waiting, timeRanOut: overdueClaiming, dismissed: leaving, decided: finished},
	overdue:         {claimBegan: overdueClaiming, dismissed: finished, decided: finished},
	overdueClaiming: {claimEnded: overdue, dismissed: leaving, decided: finished},
	leaving:         {claimEnded: finished, decided: finished},
	finished:        {},
}

func (p phase) after(e event) phase {
	if next := transitions[p][e]; next != created {
		return next
	}
	return p
}

// isInLine reports whether the call has a place in its ready sets.
func (p phase) isInLine() bool { return p != created && p != finished }

// isWaiting leaves out a leaving call, which keeps its places only to hear of a dropped set.
func (p phase) isWaiting() bool { return p.isInLine() && p != leaving }

func (p phase) hasClaim() bool { return p == claiming || p == overdueClaiming || p == leaving }

func (p phase) isOverdue() bool { return p == overdue || p == overdueClaiming }
