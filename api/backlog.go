package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/feature/admin"
	"waggle/feature/task"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
)

// backlogQuestion names a group in the queues whose backlogs are added up.
type backlogQuestion struct {
	queues []string
	group  string
}

// backlogHandlers serves the backlog that autoscalers read.
type backlogHandlers struct {
	reader *admin.Reader
	tasks  *task.Service
	turns  web.Turns
}

func (s *backlogHandlers) backlogRoutes() []*web.Route {
	show := s.turns.Limit(s.showBacklog)
	methods := map[string]web.Handler{http.MethodGet: show, http.MethodHead: show}
	return []*web.Route{{Pattern: "/api/v1/status/backlog", Scoped: true, Methods: methods}}
}

// showBacklog is GET /api/v1/status/backlog.
func (s *backlogHandlers) showBacklog(x *web.Exchange) {
	asked, err := readBacklogQuestion(x)
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	var sum admin.Backlog
	for _, queue := range asked.queues {
		backlog, err := s.readBacklog(x.Context(), x.Tenant, queue, asked.group)
		if err != nil {
			x.FailBroker("backlog not read", err)
			return
		}
		sum.Due += backlog.Due
		sum.Running += backlog.Running
		sum.Held += backlog.Held
	}
	x.Marshal(sum, nil)
}

// readBacklog measures one queue. The jobs of a task that no worker knows are not due.
func (s *backlogHandlers) readBacklog(
	ctx context.Context, tenant uuid.UUID, queue, group string,
) (admin.Backlog, error) {
	backlog, err := s.reader.Backlog(ctx, tenant, queue, group)
	if err != nil || backlog.Due == backlog.Running || group != taskinfo.Group {
		return backlog, err
	}

	unserved, err := s.tasks.Stats.Unserved(ctx, tenant, queue)
	return backlog.Without(unserved), err
}

func readBacklogQuestion(x *web.Exchange) (asked backlogQuestion, _ error) {
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	app := parameters.text("app")
	queue := parameters.text("queue")
	group := parameters.text("group")

	switch {
	case parameters.err != nil:
		return asked, parameters.err
	case (app == "") == (queue == "") || app != "" && group != "":
		return asked, errors.New("pass either app, or queue and group")
	case queue != "":
		asked = backlogQuestion{queues: []string{queue}, group: cmp.Or(groupName(group), broker.QueueMode)}
		return asked, errors.Join(checkName("queue", queue), checkGroup(asked.group))
	}

	asked.group = taskinfo.Group
	for _, priority := range taskinfo.Priorities {
		asked.queues = append(asked.queues, taskinfo.Queue(app, priority))
	}
	return asked, taskinfo.CheckName("app", app)
}

// backlogOfGroup lets a worker's own credential read its backlog. The handler refuses an invalid request.
func backlogOfGroup(x *web.Exchange) error {
	asked, _ := readBacklogQuestion(x)
	for _, queue := range asked.queues {
		if err := x.Access.Check(grant.ToInspectGroup(queue, asked.group)); err != nil {
			return err
		}
	}
	return nil
}
