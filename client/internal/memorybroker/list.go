package memorybroker

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/lib/textsearch"
)

// maxListedArguments is a broker's limit for the arguments in a row.
const maxListedArguments = 4 << 10

// statesOf has the states that each filter selects here. A job behind its key counts as ready.
var statesOf = map[client.JobState][]client.JobState{
	client.JobsQueued: {client.JobReady}, client.JobsRunning: {client.JobLeased},
	client.JobsFailed: {client.JobDeadLettered},

	client.JobDelayed: {client.JobDelayed}, client.JobReady: {client.JobReady},
	client.JobRetryWait: {client.JobRetryWait}, client.JobLeased: {client.JobLeased},
	client.JobCompleted: {client.JobCompleted}, client.JobDeadLettered: {client.JobDeadLettered},
	client.JobCancelled: {client.JobCancelled}, client.JobSuspended: {client.JobSuspended},

	client.JobUnread: nil, client.JobBehindKey: nil, client.JobDropped: nil, client.JobSettled: nil,
}

// serveJobList returns all matches in one page.
func (b *Broker) serveJobList(r *http.Request) (any, error) {
	query, err := readJobQuery(r)
	if err != nil {
		return nil, err
	}

	var delayed, others []client.ListedJob
	for _, j := range slices.Backward(b.sent) {
		switch {
		case !j.matches(query, b.now):
		case j.state(b.now) == client.JobDelayed, j.state(b.now) == client.JobSuspended:
			delayed = append(delayed, b.rowOf(j))
		default:
			others = append(others, b.rowOf(j))
		}
	}

	slices.SortStableFunc(delayed, func(a, b client.ListedJob) int { return a.DueAt.Compare(b.DueAt) })
	return client.Page[client.ListedJob]{Rows: append(delayed, others...)}, nil
}

func readJobQuery(r *http.Request) (query client.JobQuery, err error) {
	values := r.URL.Query()
	query = client.JobQuery{
		App: values.Get("app"), Task: values.Get("task"), State: client.JobState(values.Get("state")),
		Contains: values.Get("contains"), Tags: map[string]string{},
	}
	for _, tag := range values["tag"] {
		name, value, _ := strings.Cut(tag, "=")
		query.Tags[name] = value
	}

	if _, known := statesOf[query.State]; query.State != "" && !known {
		return query, fmt.Errorf("state %q is unknown; use the state of a job, queued, running or failed", query.State)
	}
	if values.Has("since") {
		query.Since, err = time.Parse(time.RFC3339, values.Get("since"))
	}
	return query, err
}

func (j *job) matches(query client.JobQuery, now time.Duration) bool {
	at := j.createdAt
	if query.State == client.JobsFailed || query.State == client.JobDeadLettered {
		at = j.endedAt
	}

	app, _ := taskinfo.AppOf(j.item.Queue)
	switch {
	case query.App != "" && app != query.App, j.task() == "", query.Task != "" && j.task() != query.Task:
		return false
	case query.State != "" && !slices.Contains(statesOf[query.State], j.state(now)):
		return false
	case at.Before(query.Since), !textsearch.New([]byte(query.Contains)).InJSON(j.item.Payload):
		return false
	}

	tags := j.tags()
	for name, wanted := range query.Tags {
		if !taskinfo.HasTag(tags, name, wanted) {
			return false
		}
	}
	return true
}

func (b *Broker) rowOf(j *job) client.ListedJob {
	row := client.ListedJob{
		Job: j.handle(), ID: j.id, Queue: j.item.Queue, Priority: taskinfo.Priorities[j.rank], Key: j.item.Key,
		State: j.state(b.now), CreatedAt: j.createdAt, Attempt: len(j.attempts),
		JobDetails: client.JobDetails{Task: j.task(), Arguments: j.item.Payload, Tags: j.tags()},
	}
	if row.Tags == nil {
		row.Tags = map[string]string{}
	}
	if len(row.Arguments) > maxListedArguments {
		row.Arguments = nil
		row.ArgumentsOmitted = true
	}

	if j.flow != nil {
		row.Flow = j.flow.plan.ID
	}
	if !j.hasEnded() && j.due > b.now {
		row.DueAt = b.began.Add(j.due)
	}
	for _, attempt := range j.attempts {
		row.LastError = cmp.Or(attempt.Error, row.LastError)
	}
	return row
}
