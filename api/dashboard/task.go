package dashboard

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"waggle/api/frontend/exists"
	"waggle/client"
	"waggle/internal/domain/health"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/lib/readable"
)

var errNoTaskSelected = refuse(http.StatusBadRequest, "Select a task on the Tasks page.")

var pauseTaskAction = action{
	label: "Pause", done: "The task was paused.",
	note: "No worker receives this task's jobs, which also holds up later jobs with their key. " +
		"Running jobs and other tasks continue.",
	run: func(v *visit) error {
		return errorOf(v.client.Admin().PauseTask(v.ctx, v.param("app"), v.param("task")))
	},
}

var resumeTaskAction = action{
	label: "Resume", done: "The task was resumed.", note: "Workers receive this task's jobs again.",
	run: func(v *visit) error {
		return errorOf(v.client.Admin().ResumeTask(v.ctx, v.param("app"), v.param("task")))
	},
}

func (v *visit) task() {
	app, name := v.param("app"), v.param("task")
	if app == "" || name == "" {
		v.ok(errNoTaskSelected)
		return
	}
	span, ranges := v.taskRange()
	age := v.jobCountsAge()
	list, err := v.listTasks(app, span)
	if !v.ok(err) {
		return
	}

	// A task without workers, jobs and recent figures is not listed, but may have older ones.
	t := &client.TaskStatus{App: app, Task: name}
	if at := slices.IndexFunc(list.Tasks, func(t client.TaskStatus) bool { return t.Task == name }); at >= 0 {
		t = &list.Tasks[at]
	} else if !v.found(exists.Task(v.ctx, v.client, app, name)) {
		return
	}

	v.showTaskState(t)
	v.taskCharts(t, span, ranges, age)
	v.taskQueues(t, list.At)
}

func (v *visit) showTaskState(t *client.TaskStatus) {
	v.Title, v.Subtitle = visible(t.Task), "Task of app "+visible(t.App)
	if len(t.Limits) > 0 {
		v.Subtitle += ", limited to " + limitsText(t)
	}
	v.Subtitle += v.lagNote

	v.Stats = []stat{
		{"State", taskBadge(t).Text},
		{"Queued", queued(&t.TaskBacklog).Text},
		{"Running", number(t.Running).Text},
		{"Workers", workerCount(t).Text},
		{"Median duration", taskDuration(t.MedianMs, t.Timed).Text},
		{"95th percentile", taskDuration(t.P95Ms, t.Timed).Text},
	}
	v.Buttons = []cell{
		link("Jobs", href("jobs", "app", t.App, "task", t.Task)),
		link("Failed jobs", href("jobs", "app", t.App, "task", t.Task, "state", string(client.JobsFailed))),
		v.button(choose(t.Paused, "resume-task", "pause-task"), "app", t.App, "task", t.Task),
	}

	if len(t.Limits) > 0 {
		v.Buttons = slices.Insert(v.Buttons, 2, link("Limits", limitsHref(t.App)))
	}

	if t.Suspended > 0 || t.SuspendedIsMinimum {
		v.Stats = slices.Insert(v.Stats, 3, stat{"Suspended", suspended(&t.TaskBacklog).Text})
		jobs := href("jobs", "app", t.App, "task", t.Task, "state", string(client.JobSuspended))
		v.Buttons = slices.Insert(v.Buttons, 1, link("Suspended jobs", jobs))
	}

	if t.Failing > 0 {
		v.Stats = slices.Insert(v.Stats, 3, stat{"Failing", number(t.Failing).Text})
		v.Buttons = slices.Insert(v.Buttons, 1, link("Failing jobs", failingHref(t)))
	}

	if keepsFailing(t) {
		addFailing(v.section("Jobs that keep failing", "State", "Finding"), t)
	}
	if finding := checkWorkers(t); finding != nil {
		v.reasonTable("Needs attention", []Reason{{Text: finding.Summary, Remedy: health.TaskWorkerRemedy}})
	}
}

func (v *visit) taskCharts(t *client.TaskStatus, span time.Duration, ranges []cell, age string) {
	report, err := v.client.Admin().TaskActivity(v.ctx, client.TaskActivityQuery{App: t.App, Task: t.Task, Span: span})
	if !v.ok(err) {
		return
	}

	plotted := plot{now: report.At, span: span}
	for _, p := range report.Points {
		plotted.points = append(plotted.points, activity{
			At: p.At, Minutes: report.Minutes,
			Completed: float64(p.Completed), Failed: float64(p.FailedAttempts), DeadLetters: float64(p.Failed),
			MedianMs: p.MedianMs, P95Ms: p.P95Ms,
		})
	}

	per := choose(report.Minutes == 1, " per minute", fmt.Sprintf(" per %d minutes", report.Minutes))
	unit, millis := "milliseconds", 1.0
	if slices.ContainsFunc(plotted.points, func(a activity) bool { return a.P95Ms >= 10_000 }) {
		unit, millis = "seconds", 1000
	}

	s := v.section(fmt.Sprintf("Jobs: %s completed, %s failed", number(t.Completed).Text, number(t.Failed).Text))
	s.Title += age
	s.Links = ranges
	s.Charts = []chart{
		plotted.draw("Attempts"+per,
			line{"completed", "good", "", func(a activity) float64 { return a.Completed }},
			line{"failed", "warn dashed", "", func(a activity) float64 { return a.Failed }}),
		plotted.draw("Failed jobs"+per,
			line{"dead-lettered or dropped", "bad", "", func(a activity) float64 { return a.DeadLetters }}),
		plotted.draw("Duration in "+unit,
			line{"median", "blue", "", func(a activity) float64 { return a.MedianMs / millis }},
			line{"95th percentile", "muted dashed", "", func(a activity) float64 { return a.P95Ms / millis }}),
	}
}

func (v *visit) taskQueues(t *client.TaskStatus, now time.Time) {
	s := v.section("Unfinished jobs",
		"Queue", "Group", "Held", "Held by", "#Queued", "#Running", "#Suspended", "#Retrying or snoozed",
		"#Longest wait").
		orElse("None. Jobs that were sent with a delay are in the list of jobs until they are due.", "")

	for i := range t.Queues {
		q := &t.Queues[i]
		wait := cell{Text: text("").Text, Class: "number"}
		if !q.OldestQueuedAt.IsZero() {
			wait.Text = readable.Seconds(max(now.Sub(q.OldestQueuedAt), 0))
		}
		held := choose(q.Held == "", text(""), holdBadges[q.Held])
		s.add(queueLink(q.Queue), groupLink(q.Queue, taskinfo.Group), held, holderText(&q.TaskBacklog),
			queued(&q.TaskBacklog), number(q.Running), suspended(&q.TaskBacklog), number(q.Retrying), wait)
	}
	s.omitIfAll("Suspended", "0")
	s.omitIfEmpty("Held by")
}
