package dashboard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"waggle/client"
)

// The most dead letters that a confirmation shows, and that a result names as refused.
const (
	shownLetters  = 10
	namedRefusals = 100
)

// selected returns the IDs of the selected dead letters, oldest first. One value can hold several, separated by spaces.
func (v *visit) selected() []string {
	ids := strings.Fields(strings.Join(v.r.Form["selected"], " "))
	slices.SortFunc(ids, func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) })
	return slices.Compact(ids)
}

func (v *visit) deleteFields() []field {
	fields, _ := v.confirmLetters()
	return fields
}

// confirmLetters shows the dead letters that an action will cover, and returns their queues. With the parameter
// "matching", they are those of the filters. The form carries their IDs, so that no later one is affected.
func (v *visit) confirmLetters() (_ []field, queues []string) {
	if v.param("matching") != "" && !v.posted() {
		queues = v.selectMatches()
	}
	if len(v.leftLetters) > 0 { // the form is shown again, for those that the action has left
		v.r.Form.Set("selected", strings.Join(v.leftLetters, " "))
	}

	ids := v.selected()
	fields := []field{{Name: "selected", Type: "hidden", Value: strings.Join(ids, " ")}}
	v.Stats = append(v.Stats, stat{"Dead letters", number(len(ids)).Text})
	title := choose(len(ids) > shownLetters, fmt.Sprint("The oldest ", shownLetters), "Selected")
	s := v.section(title, "ID", "Queue", "Group", "Error", "Payload").orElse("No existing dead letter is selected.", "")
	for _, id := range ids[:min(len(ids), shownLetters)] {
		l, err := v.client.DeadLetter(v.ctx, id)
		if !errors.Is(err, client.ErrNotFound) && v.ok(err) {
			s.add(text(l.ID), queueLink(l.Queue), groupLink(l.Queue, l.Group), text(errorLine(l.Error)),
				payloadPreview(l.Data, l.Wire))
			queues = append(queues, l.Queue)
		}
	}
	return fields, queues
}

// selectMatches makes the matches of the filters the selected dead letters, and returns their queues.
func (v *visit) selectMatches() (queues []string) {
	found, err := v.findLetters()
	if !v.ok(err) {
		return nil
	}
	if found.NextAfter != "" {
		v.Stats = []stat{{"Older dead letters", "Not included"}}
	}

	v.r.Form.Del("selected")
	for i := range found.Messages {
		v.r.Form.Add("selected", found.Messages[i].ID)
		queues = append(queues, found.Messages[i].Queue)
	}
	return queues
}

type letterRefusal struct {
	id    string
	cause error
}

// eachLetter goes on after a dead letter that is gone or refused, and stops at a failure. verb is a past participle.
func (v *visit) eachLetter(verb string, do func(id string) error) error {
	ids := v.selected()
	if len(ids) == 0 || len(ids) > maxLetters {
		return refuse(http.StatusBadRequest, "Select from 1 to "+number(maxLetters).Text+" dead letters.")
	}

	var done int
	var refusals []letterRefusal
	var failure error
	var left []string
	for i, id := range ids {
		err := do(id)
		refused, isRefusal := errors.AsType[*client.Error](err)
		switch {
		case err == nil:
			done++
		case errors.Is(err, client.ErrNotFound):
		case isRefusal && (refused.Status == http.StatusConflict || refused.Status == http.StatusForbidden):
			refusals = append(refusals, letterRefusal{id, err})
			left = append(left, id)
		default:
			failure = err
			left = append(left, ids[i:]...)
		}
		if failure != nil {
			break
		}
	}

	v.leftLetters = left
	v.countLetters(verb, done)
	v.listRefusals(verb, refusals)
	switch {
	case failure != nil:
		return failure
	case len(refusals) > 0:
		return refusals[0].cause
	case done == 0:
		return refuse(http.StatusNotFound, "These dead letters have already been replayed or deleted.")
	}
	return nil
}

// countLetters reports how many an action has changed. That is shown even if the action then fails.
func (v *visit) countLetters(verb string, letters int) {
	if letters > 0 {
		v.changed = letters
		v.Done = lettersDone(verb, letters)
	}
}

func lettersDone(verb string, letters int) string {
	return number(letters).Text + choose(letters == 1, " dead letter was ", " dead letters were ") + verb + "."
}

func (v *visit) listRefusals(verb string, refusals []letterRefusal) {
	if len(refusals) == 0 {
		return
	}

	title := fmt.Sprintf("Not %s: %s", verb, number(len(refusals)).Text)
	if len(refusals) > namedRefusals {
		title += fmt.Sprintf("; the oldest %d", namedRefusals)
	}
	s := v.section(title, "ID", "Queue", "Group", "Reason")
	for _, r := range refusals[:min(len(refusals), namedRefusals)] {
		reason := visit{r: v.r}
		reason.ok(r.cause)
		row := []cell{text(r.id), text(""), text(""), {Text: reason.Error, Prose: true}}

		if l, err := v.client.DeadLetter(v.ctx, r.id); err == nil { // without it, the ID names the dead letter
			row[0], row[1], row[2] = link(l.ID, href("dead-letter", "id", l.ID)), queueLink(l.Queue), text(l.Group)
		}
		s.add(row...)
	}
}

func (v *visit) deleteLetters() error {
	return v.eachLetter("deleted", func(id string) error { return v.client.Admin().DeleteDeadLetter(v.ctx, id) })
}

// confirmedUntil is the time at which the form has counted the dead letters, by the database's clock.
func (v *visit) confirmedUntil() time.Time {
	until, _ := time.Parse(time.RFC3339Nano, v.param("until")) // a malformed time counts as none
	return until
}

// countAll counts the dead letters that a bulk action would cover.
func (v *visit) countAll(ctx context.Context) (client.ReplayCounts, error) {
	// Counting is the same in both scopes.
	return v.client.ReplayDeadLetters(ctx, client.ReplayManyRequest{
		Queue: v.param("queue"), Group: v.param("group"), Task: v.param("task"), To: v.confirmedUntil(),
		Scope: client.ScopeQueue, DryRun: true,
	})
}

// boundFields keep a bulk action to the dead letters that have been counted.
func (v *visit) boundFields(counts client.ReplayCounts) []field {
	until, counted := counts.To.Format(time.RFC3339Nano), strconv.Itoa(counts.Remaining)
	v.r.Form.Set("counted", counted) // a form that is shown again must not keep the count that was posted
	return []field{{Name: "until", Type: "hidden", Value: until}, {Name: "counted", Type: "hidden", Value: counted}}
}

func (v *visit) deleteAllFields() []field {
	counts, err := v.countAll(v.ctx)
	if !v.permitted(err) {
		return nil
	}
	v.Stats = []stat{{"Dead letters", number(counts.Remaining).Text}}
	return v.boundFields(counts)
}

// deleteAllLetters counts again, because a dead letter's time is set before its transaction commits.
func (v *visit) deleteAllLetters() error {
	if v.hasAny("task", "search", "flow", "error") {
		return refuse(http.StatusBadRequest, "Nothing was deleted: this form covers a whole queue or group. "+
			"Delete the matches of a search from its page.")
	}

	counts, err := v.countAll(v.ctx)
	if err != nil {
		return err
	}
	confirmed, _ := strconv.Atoi(v.param("counted")) // a missing count confirms none
	if counts.Remaining > confirmed {
		return refuse(http.StatusConflict, "Nothing was deleted: there are more dead letters than the form showed. "+
			"Check the new count, and confirm again.")
	}

	deleted, err := v.client.Admin().DeleteDeadLettersBefore(v.ctx, v.param("queue"), v.param("group"), counts.To)
	v.countLetters("deleted", int(deleted))
	if err == nil && deleted == 0 {
		return refuse(http.StatusNotFound, "These dead letters have already been replayed or deleted.")
	}
	return err
}
