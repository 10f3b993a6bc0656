package api

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"waggle/api/internal/web"
	"waggle/feature/job"
	"waggle/feature/joblist"
)

// jobListParameters is strict, because an ignored filter would look like a match.
var jobListParameters = []string{"app", "task", "state", "tag", "contains", "since", "limit", "after"}

// listJobs is GET /api/v1/tasks/jobs.
func (s *jobHandlers) listJobs(x *web.Exchange) {
	page, err := s.readJobList(x.Context(), x)
	answerTask(x, page, err)
}

func (s *jobHandlers) readJobList(ctx context.Context, x *web.Exchange) (*joblist.Page, error) {
	query, err := readJobQuery(parseQuery(x.R.URL.RawQuery))
	if err != nil {
		return nil, job.Invalid("%v", err)
	}

	return joblist.New(s.jobs, s.reader.Objects()).List(ctx, x.Tenant, query)
}

// readJobQuery leaves the ranges of the values to package joblist.
func readJobQuery(q query) (joblist.Query, error) {
	for _, name := range slices.Sorted(maps.Keys(q)) {
		if !slices.Contains(jobListParameters, name) {
			known := strings.Join(jobListParameters, ", ")
			return joblist.Query{}, fmt.Errorf("unknown parameter %+.64q: the parameters are %s", name, known)
		}
	}

	parameters := typed{query: q}
	jobs := joblist.Query{
		App:      parameters.text("app"),
		Task:     parameters.text("task"),
		State:    parameters.text("state"),
		Contains: []byte(parameters.text("contains")),
		Since:    parameters.instant("since"),
		After:    parameters.text("after"),
		Limit:    parameters.number("limit", joblist.DefaultLimit),
	}
	for _, tag := range q["tag"] {
		name, value, hasValue := strings.Cut(tag, "=")
		if !hasValue {
			return jobs, errors.New("tag must have the form NAME=VALUE, such as order=1234")
		}
		jobs.Tags = append(jobs.Tags, joblist.Tag{Name: name, Value: value})
	}
	return jobs, parameters.err
}
