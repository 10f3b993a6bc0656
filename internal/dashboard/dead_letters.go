package dashboard

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"

	"waggle/client"
)

// letterSample is how many dead letters are grouped at a time.
const letterSample = 500

var digits = regexp.MustCompile(`[0-9a-f]{8}[0-9a-f-]*|\d{4,}`)

// signature makes errors equal that differ only in IDs.
func signature(l *client.DeadLetterMessage) string {
	return cmp.Or(digits.ReplaceAllString(shorten(l.Error, 200), "#"), "(no error text)")
}

func (v *visit) deadLetters() {
	skip, _ := strconv.Atoi(v.param("skip"))
	query := client.DeadLetterQuery{Queue: v.filter("queue", "Queue"), Group: v.filter("group", "Group"), Limit: letterSample, Offset: max(skip, 0)}
	letters, err := v.client.DeadLetters(v.ctx, query)
	if !v.ok(err) {
		return
	}
	if len(letters) == 0 {
		v.section("No dead letters").orElse("Messages arrive here when their retries run out. To see some:", "waggle dev --demo")
		return
	}
	if query.Queue != "" {
		v.Buttons = []cell{v.button("delete-all-letters", "queue", query.Queue, "group", query.Group)}
	}
	byError := map[string][]client.DeadLetterMessage{}
	for _, l := range letters {
		byError[signature(&l)] = append(byError[signature(&l)], l)
	}
	s := v.section(fmt.Sprintf("By error: dead letters %d to %d, newest first", query.Offset+1, query.Offset+len(letters)), "Error", "#Count", "Latest")
	s.Links = []cell{link("Older", v.here("skip", strconv.Itoa(query.Offset+len(letters)), "offset", ""))}
	ranked := slices.SortedFunc(maps.Keys(byError), func(a, b string) int { return cmp.Or(len(byError[b])-len(byError[a]), cmp.Compare(a, b)) })
	for _, name := range ranked[:min(len(ranked), 10)] {
		s.add(link(name, v.here("error", name, "offset", "")), number(len(byError[name])), moment(&byError[name][0].FailedAt))
	}
	if v.param("error") != "" {
		letters, s.Links = byError[v.param("error")], append(s.Links, link("All errors", v.here("error", "")))
	}
	v.letterTable(letters)
}

func (v *visit) letterTable(letters []client.DeadLetterMessage) {
	s := v.section("Messages", "Select", "Failed", "Queue", "Group", "Error", "Payload").orElse("None has this error.", "")
	s.Back, s.Bulk = v.here(), []field{{Label: "Replay selected", Value: "replay"}, {Label: "Delete selected", Value: "delete-letters"}}
	for _, l := range paged(v, s, letters) {
		at := moment(&l.FailedAt)
		at.Href = messageHref(l.PartitionID, l.TransactionID)
		check := url.Values{"id": {l.ID}, "p": {l.PartitionID}, "t": {l.TransactionID}}.Encode()
		s.add(cell{Text: "Select " + l.ID, Check: check}, at, queueLink(l.Queue), groupLink(l.Queue, l.Group), text(shorten(l.Error, 200)), preview(l.Data))
	}
}

// eachLetter skips dead letters that are already gone, so a failed action can be repeated.
func (v *visit) eachLetter(do func(letter url.Values) error) error {
	selected := v.r.Form["selected"]
	if len(selected) == 0 || len(selected) > letterSample {
		return refuse(http.StatusBadRequest, "Select from 1 to 500 dead letters.")
	}
	for _, check := range selected {
		letter, _ := url.ParseQuery(check)
		if err := do(letter); err != nil && !errors.Is(err, client.ErrNotFound) {
			return err
		}
	}
	return nil
}

func (v *visit) replayLetters() error {
	return v.eachLetter(func(l url.Values) error {
		return errorOf(v.client.ReplayDeadLetter(v.ctx, client.Replay{ID: l.Get("id")}))
	})
}

func (v *visit) deleteLetters() error {
	return v.eachLetter(func(l url.Values) error {
		return errorOf(call[struct{}](v, http.MethodDelete, "messages/"+messagePath(l.Get("p"), l.Get("t")), ""))
	})
}
