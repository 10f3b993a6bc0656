package dashboard

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"waggle/api/frontend/exists"
	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// shownErrors is how many of the most frequent errors a page lists.
const shownErrors = 10

func (v *visit) deadLetters() {
	v.filter("queue", "Queue")
	v.filter("group", "Group")
	v.filter("task", "Task")
	v.filter("search", "Error or message contains")
	isSearch := v.hasAny("task", "search", "flow", "error")
	v.final = isSearch

	found, err := v.findLetters()
	if !v.ok(err) || len(found.Messages) == 0 && !v.found(v.checkLetterFilters()) {
		return
	}
	if found.Scanned == 0 && !isSearch && !v.hasAny("after") {
		v.section("No dead letters").
			orElse("Messages arrive here when their retries run out. To see some:", "waggle dev --demo")
		return
	}

	v.describeLetterFilters()
	if len(found.Messages) > 0 {
		v.offerLetterActions(found.Messages)
		v.groupByError(&found)
	}
	v.letterTable(&found)
}

// checkLetterFilters returns a result of package exists.
func (v *visit) checkLetterFilters() error {
	queue := v.param("queue")
	if err := exists.LetterGroup(v.ctx, v.client, queue, v.param("group")); err != nil {
		return err
	}
	return exists.QueueTask(v.ctx, v.client, queue, v.param("task"))
}

// describeLetterFilters shows the filters that have no field. A search in the page keeps them.
func (v *visit) describeLetterFilters() {
	var parts []string
	if flow := v.param("flow"); flow != "" {
		id, _, isJob := strings.Cut(flow, "/")
		parts = append(parts, choose(isJob, "Of one job of flow ", "Of flow ")+id)
		v.Buttons = append(v.Buttons, link("Flow", href("flow", "flow", id)))
		v.Filters = append(v.Filters, field{Name: "flow", Type: "hidden", Value: flow})
	}
	if cause := v.param("error"); cause != "" {
		parts = append(parts, "With the error "+visible(shorten(cause, 300)))
		v.Buttons = append(v.Buttons, link("All errors", v.here("error", "", "after", "", "offset", "")))
		v.Filters = append(v.Filters, field{Name: "error", Type: "hidden", Value: cause})
	}
	v.Subtitle = strings.Join(parts, ". ")
}

// offerLetterActions uses the bulk routes only if they select what the page does. They have no limit.
func (v *visit) offerLetterActions(letters []client.DeadLetterMessage) {
	matches := len(letters)
	queues := make([]string, matches)
	for i := range letters {
		queues[i] = letters[i].Queue
	}

	var filters []string
	for _, name := range letterFilters {
		filters = append(filters, name, v.param(name))
	}
	onMatches := func(action, verb string) cell {
		button := v.button(action, append([]string{"matching", "true"}, filters...)...)
		button.Text = verb + choose(matches == 1, " this one", " these "+number(matches).Text)
		return button.on(queues...)
	}

	replay, remove := onMatches("replay", "Replay"), onMatches("delete-letters", "Delete")
	if v.hasAny("queue") && !v.hasAny("search", "flow", "error", "after") {
		replay = v.button("replay-all", filters...)
		if !v.hasAny("task") {
			remove = v.button("delete-all-letters", filters...)
		}
	}
	v.Buttons = append(v.Buttons, replay, remove)
}

// errorKind is the dead letters whose errors have one signature.
type errorKind struct {
	// name is their first line if they all have the same one, and otherwise the signature.
	name   string
	count  int
	latest time.Time
}

// groupByError lists the most frequent errors. Below a selected signature, it tells the numbers apart.
func (v *visit) groupByError(found *client.FoundDeadLetters) {
	kinds := map[string]*errorKind{}
	for i := range found.Messages {
		line := firstErrorLine(&found.Messages[i])
		key := choose(v.hasAny("error"), line, signature(line))
		if kinds[key] == nil {
			kinds[key] = &errorKind{name: line, latest: found.Messages[i].FailedAt}
		}
		if kinds[key].name != line {
			kinds[key].name = key
		}
		kinds[key].count++
	}
	if len(kinds) == 1 && v.hasAny("error") {
		return
	}

	ranked := slices.SortedFunc(maps.Values(kinds), func(a, b *errorKind) int {
		return cmp.Or(b.count-a.count, cmp.Compare(a.name, b.name))
	})
	title := "By error"
	if found.NextAfter != "" || v.hasAny("after") {
		title += ", among these " + number(len(found.Messages)).Text
	}
	s := v.section(title, "Error", "#Count", "Latest")
	for _, kind := range ranked[:min(len(ranked), shownErrors)] {
		all := v.here("error", kind.name, "after", "", "offset", "")
		s.add(link(kind.name, all), number(kind.count), moment(&kind.latest))
	}
	if len(ranked) > shownErrors {
		s.add(text(fmt.Sprint(len(ranked)-shownErrors, " rarer errors")), cell{}, cell{})
	}
}

func (v *visit) letterTable(found *client.FoundDeadLetters) {
	s := v.section(describeScan(found), "Select", "Failed", "Queue", "Group", "Task", "Error", "Payload")
	switch {
	case found.NextAfter != "":
		s.Empty = "The search has not reached the oldest dead letter. Continue it."
	case found.Unreadable > 0:
		s.Empty = "Those that cannot be decrypted may match. Give the broker the key that encrypted them."
	case v.hasAny("after"):
		s.Empty = "No older one matches."
	case v.hasAny("search"):
		s.Empty = "None has this text in its error, payload, key, headers or transaction ID. Case matters."
	default:
		s.Empty = "None matches. They may have been replayed or deleted."
	}

	if v.offset() >= len(found.Messages) { // the rows of this page are gone, but others may be left
		v.r.Form.Del("offset")
	}
	s.Back = v.here()
	s.Bulk = []field{{Label: "Replay selected", Value: "replay"}, {Label: "Delete selected", Value: "delete-letters"}}
	for _, l := range paged(v, s, found.Messages) {
		at := moment(&l.FailedAt)
		at.Href = href("dead-letter", "id", l.ID)
		checkbox := cell{Text: "Select " + l.ID, Check: l.ID}.on(l.Queue)
		s.add(checkbox, at, queueLink(l.Queue), groupLink(l.Queue, l.Group),
			taskLink(&l), text(errorLine(l.Error)), payloadPreview(l.Data, l.Wire))
	}
	s.omitIfEmpty("Task")

	if v.hasAny("after") {
		s.Links = append(s.Links, link("Newest", v.here("after", "", "offset", "")))
	}
	if found.NextAfter != "" {
		label := choose(v.final, "Continue the search", "Older")
		s.Links = append(s.Links, link(label, v.here("after", found.NextAfter, "offset", "")))
	}
}

// taskLink leads to the dead letters of the same task and queue.
func taskLink(l *client.DeadLetterMessage) cell {
	task := l.Headers[taskinfo.TaskHeader]
	if taskinfo.CheckName("task", task) != nil {
		return text(visible(shorten(task, 200)))
	}
	return link(visible(task), href("dead-letters", "queue", l.Queue, "task", task))
}

func (v *visit) deadLetter() {
	l, err := get[client.DeadLetterMessage](v, "dlq/"+url.PathEscape(cmp.Or(v.param("id"), "0")))
	if !v.ok(err) {
		return
	}
	v.Title = "Dead letter " + l.ID
	v.Buttons = []cell{link("Message and traces", messageHref(l.PartitionID, l.TransactionID))}
	if settings, err := v.client.GroupSettings(v.ctx, l.Group, l.Queue); err == nil && leasesMessages(settings) {
		target := []string{"queue", l.Queue, "group", l.Group, "partition", l.Partition, "letter", l.ID}
		v.Buttons = append(v.Buttons, jobLink(target, l.PartitionID, "", l.TransactionID))
	}
	for _, action := range []string{"replay", "delete-letters"} {
		v.Buttons = append(v.Buttons, v.button(action, "selected", l.ID, "back", href("dead-letters")).on(l.Queue))
	}
	v.section("Error").Code = cmp.Or(visible(l.Error), "(no error text)")
	v.showPayload(l.Data, l.Wire)
	s := v.section("Metadata", "Field", "Value")
	s.add(text("Queue"), queueLink(l.Queue))
	s.add(text("Group"), groupLink(l.Queue, l.Group))
	if l.Headers[taskinfo.TaskHeader] != "" {
		s.add(text("Task"), taskLink(&l))
	}
	s.addTagHeader(l.Queue, l.Headers)
	if flow, _, found := strings.Cut(l.Headers[taskinfo.FlowHeader], "/"); found {
		s.addFlow(flow)
	}
	fields := []stat{
		{"Failed", moment(&l.FailedAt).Text},
		{"Retries", number(l.RetryCount).Text},
		{"Partition", l.Partition},
		{"Transaction ID", l.TransactionID},
	}
	s.addMessageFields(fields, l.Key, l.Headers, l.Wire)
}
