package alert

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"waggle/internal/domain/health"
)

const (
	// maxAlerts bounds the alerts of one kind. One more, with overflowSubject, stands for the rest.
	maxAlerts = 100
	// maxUnsent is the number of refused messages at which the state stops changing until the queue accepts them.
	maxUnsent = 1000
)

// The values of a message's state.
const (
	stateFiring   = "firing"
	stateResolved = "resolved"
)

// message is the payload of an alert message.
type message struct {
	Alert   string    `json:"alert"`
	State   string    `json:"state"`
	Subject string    `json:"subject"`
	Since   time.Time `json:"since"`
	Summary string    `json:"summary"`
	Remedy  string    `json:"remedy"`
}

// state is what outlives a leader. Other releases read it, so the JSON names are fixed.
type state struct {
	// Revision increases with every write.
	Revision int64 `json:"revision"`
	// Alerts holds the current problems by kind and subject.
	Alerts map[string]map[string]*alert `json:"alerts"`
	// Unsent holds, in order, the messages that have not been appended.
	Unsent []message `json:"unsent,omitempty"`
}

// alert is a problem that is firing, or has yet to last long enough.
type alert struct {
	Since  time.Time `json:"since"`
	Firing bool      `json:"firing,omitempty"`
	// Summary and Remedy are those of the firing message, or of the first observation until then.
	Summary string `json:"summary"`
	Remedy  string `json:"remedy"`
}

// observation is the result of one check. A subject that it does not mention is healthy, unless it is partial.
type observation struct {
	problems map[string]*health.Finding
	// unknown holds the subjects that could not be judged.
	unknown map[string]bool
	// partial is true if there are more problems than the check could list.
	partial bool
}

func newObservation() *observation {
	return &observation{problems: map[string]*health.Finding{}, unknown: map[string]bool{}}
}

// add records a finding, unless it is nil. A subject's different findings are joined.
func (o *observation) add(subject string, finding *health.Finding) {
	if finding == nil {
		return
	}

	earlier := o.problems[subject]
	if earlier == nil {
		o.problems[subject] = finding
		return
	}

	joined := *earlier
	if len(joined.Summary) < maxSummaryBytes && !strings.Contains(joined.Summary, finding.Summary) {
		joined.Summary += "; " + finding.Summary
	}
	if !strings.Contains(joined.Remedy, finding.Remedy) {
		joined.Remedy += " " + finding.Remedy
	}
	o.problems[subject] = &joined
}

// tracker applies the observations of one kind to the state. It does no I/O.
type tracker struct {
	kind string
	// absentSince holds when each firing alert's problem was first seen to be gone. It is not stored: a new leader
	// starts to count again, because its own connectors and outboxes have yet to fail.
	absentSince map[string]time.Time
}

func newTracker(kind string) *tracker {
	return &tracker{kind: kind, absentSince: map[string]time.Time{}}
}

// apply updates the alerts, and adds the messages that are due to s.Unsent.
func (t *tracker) apply(s *state, seen *observation, settings Settings, now time.Time) {
	alerts := s.Alerts[t.kind]
	if alerts == nil {
		alerts = map[string]*alert{}
	}
	problems := t.admit(alerts, seen)

	for subject, finding := range problems {
		if alerts[subject] == nil {
			alerts[subject] = &alert{Since: now}
			alerts[subject].describe(finding)
		}
	}

	for _, subject := range slices.Sorted(maps.Keys(alerts)) {
		a := alerts[subject]
		if !a.Firing && a.Since.After(now) { // the clock was set back
			a.Since = now
		}

		switch {
		case problems[subject] != nil:
			delete(t.absentSince, subject)
			if !a.Firing && now.Sub(a.Since) >= settings.After {
				a.Firing = true
				a.describe(problems[subject])
				s.Unsent = append(s.Unsent, t.message(stateFiring, subject, a))
			}
		case seen.partial || seen.unknown[subject]:
		case !a.Firing:
			delete(alerts, subject)
		case t.absentFor(subject, now) >= settings.recovery():
			delete(alerts, subject)
			delete(t.absentSince, subject)
			s.Unsent = append(s.Unsent, t.message(stateResolved, subject, a))
		}
	}

	s.Alerts[t.kind] = alerts
	if len(alerts) == 0 {
		delete(s.Alerts, t.kind)
	}
}

// admit returns the problems that have an alert or room for one, and one problem that stands for all others.
func (t *tracker) admit(alerts map[string]*alert, seen *observation) map[string]*health.Finding {
	room := maxAlerts - len(alerts)
	if alerts[overflowSubject] != nil {
		room++
	}

	admitted := map[string]*health.Finding{}
	for _, subject := range slices.Sorted(maps.Keys(seen.problems)) {
		finding := seen.problems[subject]
		switch {
		case alerts[subject] != nil:
			admitted[subject] = finding
		case room > 0:
			admitted[subject] = finding
			room--
		case admitted[overflowSubject] == nil:
			summary := fmt.Sprintf("there are more than %d %s alerts, and the others are not sent; for example, %s",
				maxAlerts, t.kind, finding.Summary)
			admitted[overflowSubject] = &health.Finding{Summary: summary, Remedy: finding.Remedy}
		}
	}
	return admitted
}

func (t *tracker) absentFor(subject string, now time.Time) time.Duration {
	since, known := t.absentSince[subject]
	if !known || since.After(now) {
		since = now
		t.absentSince[subject] = now
	}
	return now.Sub(since)
}

func (t *tracker) message(state, subject string, a *alert) message {
	return message{Alert: t.kind, State: state, Subject: subject, Since: a.Since, Summary: a.Summary, Remedy: a.Remedy}
}

func (a *alert) describe(finding *health.Finding) {
	a.Summary = plainText(finding.Summary, maxSummaryBytes)
	a.Remedy = finding.Remedy
}
