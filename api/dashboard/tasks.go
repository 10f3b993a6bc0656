package dashboard

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"time"

	"waggle/client"
	"waggle/fault"
	"waggle/internal/domain/health"
	"waggle/internal/lib/readable"
)

// taskRange is the default range of a task's figures, as in `waggle task list`.
const taskRange = "1h"

var holdBadges = map[client.TaskHold]cell{
	client.TaskPaused:        badge("Paused", "warn"),
	client.TaskNoWorker:      badge("No worker", "bad"),
	client.TaskOnHold:        badge("Limit on hold", "blue"),
	client.TaskAtConcurrency: badge("At its limit", "blue"),
	client.TaskAtRate:        badge("Rate-limited", "blue"),
}

func taskHref(app, task string) string { return href("task", "app", app, "task", task) }

// taskRange is chartRange with the default for tasks.
func (v *visit) taskRange() (span time.Duration, links []cell) {
	v.r.Form.Set("range", cmp.Or(v.param("range"), taskRange))
	return v.chartRange()
}

// listTasks returns the tasks of an app, or of all if the name is empty, with the figures of the span before now.
func (v *visit) listTasks(app string, span time.Duration) (client.TaskList, error) {
	since := time.Now().UTC().Add(-span).Add(time.Minute).Truncate(time.Minute) // whole minutes, for the cache
	return getLag[client.TaskList](v, "tasks", "app", app, "since", since.Format(time.RFC3339))
}

func needsFinalize(err error) bool {
	refused, found := errors.AsType[*client.Error](err)
	return found && refused.Code == fault.MigrationRequired
}

func (v *visit) tasks() {
	search := v.filter("search", "App or task contains")
	v.Filters = append(v.Filters, field{Name: "range", Type: "hidden", Value: v.param("range")})
	span, ranges := v.taskRange()

	age := v.jobCountsAge()
	list, err := v.listTasks("", span)
	if needsFinalize(err) {
		v.section("No tasks").orElse("Tasks are listed once the upgrade is finalized:", "waggle migrate finalize")
		return
	}
	if !v.ok(err) {
		return
	}

	v.Buttons = ranges
	v.Subtitle = "Completed, failed and durations cover the last " + readable.Duration(span) + age + v.lagNote
	if list.Truncated {
		v.Subtitle += ". There are more tasks than one list holds"
	}
	tasks := slices.DeleteFunc(list.Tasks, func(t client.TaskStatus) bool {
		return !matches(t.App, search) && !matches(t.Task, search)
	})
	v.taskTables(tasks)
}

// taskTables adds a page of tasks, with a table for each app, followed by its limits.
func (v *visit) taskTables(tasks []client.TaskStatus) {
	var pages section
	tasks = paged(v, &pages, tasks)
	if len(tasks) == 0 {
		v.section("No tasks").orElse("No tasks found. A task appears when it has a worker or a job.", "")
	}

	var s *section
	var limitedApps []string
	for i := range tasks {
		t := &tasks[i]
		if i == 0 || t.App != tasks[i-1].App {
			s = v.section("App "+visible(t.App),
				"Task", "State", "#Queued", "#Running", "#Suspended", "#Failing", "#Completed", "#Failed", "#Median",
				"#P95", "#Workers", "Limit", "Held by")
			s.Links = []cell{link("Jobs", href("jobs", "app", t.App))}
		}

		jobs := func(count cell, state client.JobState) cell { return linkToJobs(count, t, state) }
		s.add(link(visible(t.Task), taskHref(t.App, t.Task)), taskBadge(t),
			jobs(queued(&t.TaskBacklog), client.JobsQueued), jobs(number(t.Running), client.JobsRunning),
			jobs(suspended(&t.TaskBacklog), client.JobSuspended), jobs(number(t.Failing), client.JobsFailing),
			jobs(number(t.Completed), client.JobCompleted), jobs(number(t.Failed), client.JobsFailed),
			taskDuration(t.MedianMs, t.Timed), taskDuration(t.P95Ms, t.Timed), workerCount(t),
			cell{Text: limitsText(t)}, holderText(&t.TaskBacklog))

		if len(t.Limits) > 0 && !slices.Contains(limitedApps, t.App) {
			limitedApps = append(limitedApps, t.App)
			s.Links = append(s.Links, link("Limits", limitsHref(t.App)))
			if len(limitedApps) <= maxAppsWithLimits {
				v.appLimits(t.App)
			}
		}
	}

	for _, s := range v.Sections {
		s.omitIfAll("Suspended", "0")
		s.omitIfAll("Failing", "0")
		s.omitIfEmpty("Held by")
	}
	first := v.Sections[0]
	first.Links = append(first.Links, pages.Links...)
}

// linkToJobs makes a count other than 0 lead to the list of those jobs.
func linkToJobs(count cell, t *client.TaskStatus, state client.JobState) cell {
	if count.Text != "0" {
		count.Href = href("jobs", "app", t.App, "task", t.Task, "state", string(state))
	}
	return count
}

func taskBadge(t *client.TaskStatus) cell {
	switch {
	case t.Paused:
		return holdBadges[client.TaskPaused]
	case keepsFailing(t) && t.Held != client.TaskNoWorker:
		return failingBadge
	case t.Held != "":
		return holdBadges[t.Held]
	case t.Failing > 0:
		return badge("Retrying", "warn")
	case t.Queued+t.Running+t.Retrying == 0 && t.QueuedIsMinimum:
		return badge("Not counted", "")
	case t.Queued+t.Running+t.Retrying == 0:
		return badge(choose(t.Suspended > 0, "Waiting", "Idle"), "")
	}
	return badge("Active", "good")
}

func queued(b *client.TaskBacklog) cell    { return countOrMore(b.Queued, b.QueuedIsMinimum) }
func suspended(b *client.TaskBacklog) cell { return countOrMore(b.Suspended, b.SuspendedIsMinimum) }

// countOrMore marks a count that is a minimum.
func countOrMore(n int64, isMinimum bool) cell {
	count := number(n)
	if isMinimum {
		count.Text += "+"
	}
	return count
}

// taskDuration shows an estimate with two or three digits.
func taskDuration(millis float64, timed int64) cell {
	shown := cell{Class: "number"}
	switch {
	case timed == 0:
		shown.Text = text("").Text
	case millis < 999.5:
		shown.Text = strconv.FormatFloat(millis, 'f', 0, 64) + "ms"
	case millis < 59_950:
		shown.Text = strconv.FormatFloat(millis/1000, 'f', 1, 64) + "s"
	default:
		shown.Text = readable.Seconds(time.Duration(millis * float64(time.Millisecond)))
	}
	return shown
}

func workerCount(t *client.TaskStatus) cell {
	count := number(t.Workers)
	if t.OlderWorkers > 0 {
		count.Text += " + " + number(t.OlderWorkers).Text + " older"
	}
	return count
}

// checkWorkers returns nil unless the task's jobs wait for a worker that knows it.
func checkWorkers(t *client.TaskStatus) *health.Finding {
	if t.Held != client.TaskNoWorker {
		return nil
	}
	return health.TaskWithoutWorker{App: t.App, Task: visible(t.Task), Queued: t.Queued}.Check()
}

// taskFindings adds the first tasks without a worker to the overview, and those whose jobs have failed most often.
func (v *visit) taskFindings(s *section) {
	const maxShown = 5
	list, err := v.listTasks("", time.Minute)
	if !v.available(err) {
		return
	}

	failing := slices.DeleteFunc(slices.Clone(list.Tasks), func(t client.TaskStatus) bool { return !keepsFailing(&t) })
	slices.SortStableFunc(failing, func(a, b client.TaskStatus) int { return b.MostFailures - a.MostFailures })
	for i := range failing[:min(len(failing), maxShown)] {
		addFailing(s, &failing[i])
	}
	if more := len(failing) - maxShown; more > 0 {
		s.add(failingBadge, link("Failing jobs of "+health.Counted(more, "more task"), href("tasks")))
	}

	tasks := slices.DeleteFunc(list.Tasks, func(t client.TaskStatus) bool { return checkWorkers(&t) == nil })
	for i := range tasks[:min(len(tasks), maxShown)] {
		t := &tasks[i]
		addFinding(s, holdBadges[client.TaskNoWorker], checkWorkers(t), taskHref(t.App, t.Task))
	}
}
