package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"waggle/api/internal/web"
	"waggle/client"
	"waggle/feature/groupstats"
	"waggle/feature/job"
	"waggle/internal/domain/taskinfo"
)

// taskReportRoute returns a route whose reads are expensive.
func (s *taskHandlers) taskReportRoute(pattern string, get taskHandler) *web.Route {
	r := taskRoute(pattern, get, nil)
	r.Methods[http.MethodGet] = s.turns.Limit(r.Methods[http.MethodGet])
	r.Methods[http.MethodHead] = r.Methods[http.MethodGet]
	return r
}

// listAppTasks is GET /api/v1/tasks.
func (s *taskHandlers) listAppTasks(ctx context.Context, x *web.Exchange, _ []byte) (any, error) {
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	q := client.TaskQuery{App: parameters.text("app"), Since: parameters.instant("since")}

	err := errors.Join(parameters.err, checkOptionalTaskName("app", q.App))
	if err != nil {
		return nil, job.Invalid("%v", err)
	}
	return s.tasks.Stats.List(ctx, x.Tenant, q)
}

// showTaskActivity is GET /api/v1/tasks/activity.
func (s *taskHandlers) showTaskActivity(ctx context.Context, x *web.Exchange, _ []byte) (any, error) {
	const maxMinutes = int(groupstats.MaxSpan / time.Minute)
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	q := client.TaskActivityQuery{App: parameters.text("app"), Task: parameters.text("task")}
	minutes := parameters.number("minutes", 60)

	err := errors.Join(parameters.err, taskinfo.CheckName("app", q.App), checkOptionalTaskName("task", q.Task))
	if minutes < 1 || minutes > maxMinutes {
		err = fmt.Errorf("minutes must be between 1 and %d, which is 7 days", maxMinutes)
	}
	if err != nil {
		return nil, job.Invalid("%v", err)
	}

	q.Span = time.Duration(minutes) * time.Minute
	return s.tasks.Stats.Activity(ctx, x.Tenant, q)
}

func checkOptionalTaskName(field, name string) error {
	if name == "" {
		return nil
	}
	return taskinfo.CheckName(field, name)
}
