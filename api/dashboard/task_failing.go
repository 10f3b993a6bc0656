package dashboard

import (
	"fmt"
	"time"

	"waggle/client"
	"waggle/internal/domain/health"
)

// attentionFailures is the number of failed attempts from which a job needs attention. Fewer are what retries are for.
const attentionFailures = 3

var failingBadge = badge("Failing", "bad")

func keepsFailing(t *client.TaskStatus) bool { return t.MostFailures >= attentionFailures }

func failingHref(t *client.TaskStatus) string {
	return href("jobs", "app", t.App, "task", t.Task, "state", string(client.JobsFailing))
}

// addFailing adds a finding that leads to a task's failing jobs.
func addFailing(s *section, t *client.TaskStatus) {
	summary := fmt.Sprintf("task %s of app %s has %s, with up to %s", visible(t.Task), visible(t.App),
		health.Counted(t.Failing, "failing job"), health.Counted(t.MostFailures, "failed attempt"))
	s.add(failingBadge, cell{Text: summary, Href: failingHref(t)})
}

// showFailingJobs precedes a list of failed jobs with those that match its other filters, and are still retried. It
// reports whether there are any.
func (v *visit) showFailingJobs(query client.JobQuery, states jobStates) bool {
	// Since refers to a failure in that list, and these jobs may be much older than their last one.
	query.State, query.Since = client.JobsFailing, time.Time{}
	page, err := v.client.ListJobs(v.ctx, query)
	if !v.ok(err) || len(page.Rows) == 0 {
		return false
	}

	s := v.jobTable("Failing jobs, which will be tried again", query.App == "", page.Rows, states)
	if page.Truncated {
		s.Links = []cell{link("All failing jobs", v.here("state", string(client.JobsFailing), "since", ""))}
	}
	return true
}
