package dashboard

import (
	"fmt"
	"slices"
	"strconv"
	"time"
)

// groupReport is the response of GET /api/v1/analytics/group-activity.
type groupReport struct {
	At          time.Time
	Minutes     int
	Points      []activity
	WorkerCount int64
	Workers     []struct {
		Name, Host, Client, Subject string
		Since, SeenAt               time.Time
	}
}

// groupActivity adds the charts of a group's jobs, and its workers.
func (v *visit) groupActivity(queue, group string) {
	span, ranges := v.chartRange()
	age := v.jobCountsAge()
	report, err := get[groupReport](v, "analytics/group-activity",
		"queue", queue, "group", group, "minutes", strconv.Itoa(int(span.Minutes())))
	if !v.permitted(err) {
		return
	}

	var completed, failed, retried int64
	for i := range report.Points {
		p := &report.Points[i]
		p.Minutes = report.Minutes
		completed += int64(p.Completed)
		failed += int64(p.Failed)
		retried += int64(p.Retried)
	}

	s := v.section(fmt.Sprintf("Jobs: %s completed, %s failed, %s retried",
		number(completed).Text, number(failed).Text, number(retried).Text) + age)
	s.Links = ranges
	s.Charts = groupCharts(&report, span)
	v.workerTable(&report)
}

// groupCharts shows counts per bucket, not rates, in which a few failures a day would round to zero.
func groupCharts(report *groupReport, span time.Duration) []chart {
	plotted := plot{points: report.Points, now: report.At, span: span}
	per := choose(report.Minutes == 1, " per minute", fmt.Sprintf(" per %d minutes", report.Minutes))

	unit, millis := "milliseconds", 1.0
	if slices.ContainsFunc(report.Points, func(a activity) bool { return a.AvgDurationMs >= 10_000 }) {
		unit, millis = "seconds", 1000
	}

	return []chart{
		plotted.draw("Completed"+per, line{"completed", "good", "", func(a activity) float64 { return a.Completed }}),
		plotted.draw("Failed and retried"+per,
			line{"failed", "bad", "", func(a activity) float64 { return a.Failed }},
			line{"retried", "warn dashed", "", func(a activity) float64 { return a.Retried }}),
		plotted.draw("Duration in "+unit,
			line{"average", "blue", "", func(a activity) float64 { return a.AvgDurationMs / millis }},
			line{"longest", "muted dashed", "", func(a activity) float64 { return a.MaxDurationMs / millis }}),
		plotted.draw("Workers", line{"connected", "blue", "", func(a activity) float64 { return a.Workers }}),
	}
}

func (v *visit) workerTable(report *groupReport) {
	title := "Connected workers: " + number(report.WorkerCount).Text
	if shown := len(report.Workers); int64(shown) < report.WorkerCount {
		title = fmt.Sprintf("Connected workers: the first %d of %s", shown, number(report.WorkerCount).Text)
	}

	s := v.section(title+v.metricsAge(), "Process", "Address", "Client", "Subject", "Since", "Last seen").
		orElse("None. A new worker appears when its broker next writes its metrics, by default within a minute.", "")
	for _, w := range report.Workers {
		s.add(text(w.Name), text(w.Host), text(shorten(w.Client, 60)), text(w.Subject),
			moment(&w.Since), moment(&w.SeenAt))
	}
}
