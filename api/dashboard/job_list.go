package dashboard

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"waggle/api/frontend/exists"
	"waggle/api/frontend/taskhold"
	"waggle/client"
	"waggle/internal/domain/health"
	"waggle/internal/domain/taskinfo"
)

// shownTagRunes bounds the text of a tag's link.
const shownTagRunes = 40

// listedStates are the choices of the field "state".
var listedStates = []string{
	anyState, "queued", "running", "suspended", "failing", "completed", "failed",
	"delayed", "retry_wait", "behind_key", "ready", "unread", "cancelled", "dropped", "settled",
}

// jobList lists the jobs of one app's tasks, or of all.
func (v *visit) jobList() {
	v.addJobFilters()
	v.final = true // each request is a scan
	query, err := v.jobQuery()
	if !v.ok(err) {
		return
	}

	v.Subtitle = choose(query.App == "", "Jobs of all apps", "Jobs of app "+visible(query.App)) +
		". The list is not refreshed: press Search to repeat it"
	page, err := v.client.ListJobs(v.ctx, query)
	if !v.ok(err) {
		return
	}
	foundNothing := len(page.Rows) == 0 && !page.Truncated
	if foundNothing && !v.found(exists.Task(v.ctx, v.client, query.App, query.Task)) {
		return
	}

	states := v.jobStates()
	hasFailing := query.State == client.JobsFailed && query.After == "" && v.showFailingJobs(query, states)
	s := v.jobTable("Delayed and suspended jobs by due time, then newest first", query.App == "", page.Rows, states)
	if hasFailing {
		s.Title, s.Empty = "Dead-lettered jobs, newest first", "None has a dead letter."
	}
	v.addJobPaging(s, &page)
}

// addJobFilters adds a field for each tag that is set, and one for another.
func (v *visit) addJobFilters() {
	v.filter("app", "App")
	v.filter("task", "Task")

	states := listedStates
	if state := v.param("state"); state != "" && !slices.Contains(states, state) {
		states = append(slices.Clone(states), state)
	}
	v.Filters = append(v.Filters, field{Name: "state", Label: "State", Choices: states, Value: v.param("state")})

	tags := v.searchedTags()
	for _, tag := range append(tags[:min(len(tags), taskinfo.MaxTags)], "") {
		v.Filters = append(v.Filters, field{Name: "tag", Label: "Tag: name=value", Value: tag})
	}
	v.filter("contains", "Arguments contain")
	v.Filters = append(v.Filters, field{
		Name: "since", Label: "Created or failed from (UTC)", Type: "datetime-local", Value: v.param("since"),
	})
}

func (v *visit) searchedTags() []string {
	isBlank := func(tag string) bool { return taskinfo.TrimTag(tag) == "" }
	return slices.DeleteFunc(slices.Clone(v.r.Form["tag"]), isBlank)
}

func (v *visit) jobQuery() (client.JobQuery, error) {
	query := client.JobQuery{
		App: strings.TrimSpace(v.param("app")), Task: strings.TrimSpace(v.param("task")), // names have no spaces
		State: client.JobState(v.searchedState()),
		Tags:  map[string]string{}, Contains: v.param("contains"), After: v.param("after"), Limit: pageSize,
	}

	for _, tag := range v.searchedTags() {
		name, value, found := strings.Cut(tag, "=")
		if _, repeated := query.Tags[name]; !found || repeated {
			return query, refuse(http.StatusBadRequest, "Enter each tag once, as name=value, such as order=1234.")
		}
		query.Tags[name] = value
	}

	if since := v.param("since"); since != "" {
		var err error
		query.Since, err = time.Parse("2006-01-02T15:04", since)
		if err != nil {
			return query, refuse(http.StatusBadRequest, "Enter the time as in 2030-01-31T09:00, or leave it empty.")
		}
	}
	return query, nil
}

func (v *visit) jobTable(title string, showsApps bool, jobs []client.ListedJob, states jobStates) *section {
	s := v.section(title, "Created", "App", "Task", "State", "Arguments", "Tags", "Flow", "Note")
	s.Empty = "No job matches. A job is listed while its message or its dead letter is kept."

	for i := range jobs {
		job := &jobs[i]
		app, _ := taskinfo.AppOf(job.Queue)
		created := moment(&job.CreatedAt)
		created.Href = href("job", "job", job.Job, "id", job.ID)
		state := states.badge(taskhold.Job{Queue: job.Queue, Group: taskinfo.Group, Task: job.Task, State: job.State})

		s.add(created, text(choose(showsApps, visible(app), "")), link(visible(job.Task), taskHref(app, job.Task)),
			state, argumentsPreview(&job.JobDetails), tagLinks(job.Tags), flowLink(job.Flow, "Flow"),
			text(jobNote(job)))
	}
	for _, column := range []string{"App", "Tags", "Flow", "Note"} {
		s.omitIfEmpty(column)
	}
	return s
}

// addJobPaging links to the other pages of a list, and says what its scan has not covered.
func (v *visit) addJobPaging(s *section, page *client.Page[client.ListedJob]) {
	stoppedEarly := page.Truncated && len(page.Rows) < pageSize
	if v.param("after") != "" {
		s.Links = append(s.Links, link("Newest", v.here("after", "")))
	}
	if page.Truncated {
		next := v.here("after", page.NextAfter)
		s.Links = append(s.Links, link(choose(stoppedEarly, "Continue the search", "Next"), next))
	}

	switch {
	case stoppedEarly:
		s.Title = "Search not finished: older jobs have not been scanned"
		s.Empty = "Nothing was found in this part of the search."
	case v.param("after") != "":
		s.Empty = "No further job matches."
	}
	if page.Unreadable > 0 {
		s.Title += "; this broker cannot read " + health.Counted(page.Unreadable, "job")
		s.Empty = "None of the readable jobs matches. Check the brokers' encryption keys and object store."
	}
}

func argumentsPreview(details *client.JobDetails) cell {
	if details.ArgumentsOmitted {
		return text("(too large for the list, or unreadable)")
	}
	return jsonPreview(details.Arguments)
}

// jobNote has what only some jobs have.
func jobNote(job *client.ListedJob) string {
	var parts []string
	if job.Priority != "normal" {
		parts = append(parts, job.Priority+" priority")
	}
	if !job.DueAt.IsZero() && job.State != client.JobLeased {
		parts = append(parts, choose(job.State == client.JobSuspended, "until ", "due ")+moment(&job.DueAt).Text)
	}
	if job.Attempt > 1 {
		parts = append(parts, "attempt "+number(job.Attempt).Text)
	}
	if job.LastError != "" {
		parts = append(parts, errorLine(job.LastError))
	}
	return strings.Join(parts, ", ")
}

// tagLinks lead to the jobs with each tag. They cover all apps, because a child inherits its parent's tags.
func tagLinks(tags map[string]string) cell {
	if len(tags) == 0 {
		return text("")
	}

	var all cell
	for _, name := range slices.Sorted(maps.Keys(tags)) {
		tag := name + "=" + tags[name]
		all.Cells = append(all.Cells, cell{
			Text: visible(shorten(tag, shownTagRunes)), Href: href("jobs", "tag", tag), Class: "tag",
		})
	}
	return all
}

func flowLink(id, label string) cell {
	if id == "" {
		return text("")
	}
	return link(visible(label), href("flow", "flow", id))
}
