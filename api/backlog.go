package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/feature/admin"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
)

// backlogReader is implemented by admin.Reader. It is not part of Reads, which other programs may implement.
type backlogReader interface {
	Backlog(ctx context.Context, tenant uuid.UUID, queue, group string) (admin.Backlog, error)
}

// backlogQuestion names a group in the queues whose backlogs are added up.
type backlogQuestion struct {
	queues []string
	group  string
}

func (s *Server) backlogRoutes() []*route {
	show := s.inTurn(s.showBacklog)
	methods := map[string]handler{http.MethodGet: show, http.MethodHead: show}
	return []*route{{pattern: "/api/v1/status/backlog", scoped: true, methods: methods}}
}

// showBacklog is GET /api/v1/status/backlog.
func (s *Server) showBacklog(x *exchange) {
	asked, err := readBacklogQuestion(x)
	if err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	var sum admin.Backlog
	for _, queue := range asked.queues {
		backlog, err := s.readBacklog(x.r.Context(), x.tenant, queue, asked.group)
		if err != nil {
			x.failBroker("backlog not read", err)
			return
		}
		sum.Due += backlog.Due
		sum.Running += backlog.Running
		sum.Held += backlog.Held
	}
	x.marshal(sum, nil)
}

// readBacklog measures one queue. The jobs of a task that no worker knows are not due.
func (s *Server) readBacklog(ctx context.Context, tenant uuid.UUID, queue, group string) (admin.Backlog, error) {
	reader, _ := s.parts.Reads.(backlogReader) // the route exists only if it is one
	backlog, err := reader.Backlog(ctx, tenant, queue, group)
	if err != nil || backlog.Due == backlog.Running || group != taskinfo.Group || s.parts.Tasks == nil {
		return backlog, err
	}

	unserved, err := s.parts.Tasks.Stats.Unserved(ctx, tenant, queue)
	return backlog.Without(unserved), err
}

func readBacklogQuestion(x *exchange) (asked backlogQuestion, _ error) {
	parameters := typed{query: parseQuery(x.r.URL.RawQuery)}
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
func backlogOfGroup(x *exchange) error {
	asked, _ := readBacklogQuestion(x)
	for _, queue := range asked.queues {
		if err := x.access.Check(grant.ToInspectGroup(queue, asked.group)); err != nil {
			return err
		}
	}
	return nil
}
