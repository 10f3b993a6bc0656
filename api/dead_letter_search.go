package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/google/uuid"

	"waggle/feature/admin"
	"waggle/internal/domain/taskinfo"
)

// deadLetterSearcher is the optional part of DeadLetterStore. Without it, its route returns 404.
type deadLetterSearcher interface {
	SearchDeadLetters(context.Context, uuid.UUID, admin.DeadLetterSearch) (admin.FoundDeadLetters, error)
}

var _ deadLetterSearcher = (*admin.Reader)(nil)

func (s *Server) deadLetterSearchRoutes() []*route {
	read := func(serve handler) map[string]handler {
		limited := s.inTurn(serve)
		return map[string]handler{http.MethodGet: limited, http.MethodHead: limited}
	}
	letters := read(s.searchDeadLetters)
	letters[http.MethodDelete] = s.deleteDeadLettersBefore
	return []*route{
		{pattern: "/api/v1/resources/dead-letters", scoped: true, methods: letters},
		{pattern: "/api/v1/resources/dead-letters/by-task", scoped: true, methods: read(s.searchDeadLettersByTask)},
	}
}

// searchDeadLetters is GET /api/v1/resources/dead-letters.
func (s *Server) searchDeadLetters(x *exchange) { s.serveDeadLetterSearch(x, "") }

// searchDeadLettersByTask is GET /api/v1/resources/dead-letters/by-task. Brokers up to 0.5.0 would ignore a new
// parameter of the other route, but they refuse this one.
func (s *Server) searchDeadLettersByTask(x *exchange) {
	parameters := typed{query: parseQuery(x.r.URL.RawQuery)}
	task := parameters.text("task")
	if err := errors.Join(parameters.err, taskinfo.CheckName("task", task)); err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	s.serveDeadLetterSearch(x, task)
}

// serveDeadLetterSearch takes an empty task for all dead letters.
func (s *Server) serveDeadLetterSearch(x *exchange, task string) {
	search, err := readDeadLetterSearch(parseQuery(x.r.URL.RawQuery))
	if err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	searcher, ok := s.parts.DeadLetters.(deadLetterSearcher)
	if !ok {
		noSuchRoute(x)
		return
	}

	search.Task = task
	found, err := searcher.SearchDeadLetters(x.r.Context(), x.tenant, search)
	switch {
	case errors.Is(err, admin.ErrBadAfter):
		x.fail(http.StatusBadRequest, err.Error(), "")
	case err != nil:
		x.failBroker("search dead letters failed", err)
	default:
		x.answer(http.StatusOK, func(dst []byte) []byte { return appendFoundDeadLetters(dst, &found) })
	}
}

func readDeadLetterSearch(q query) (search admin.DeadLetterSearch, err error) {
	parameters := typed{query: q}
	search = admin.DeadLetterSearch{
		Queue: parameters.text("queue"),
		Group: groupName(parameters.text("consumerGroup")),
		After: parameters.text("after"),
		Limit: min(parameters.number("limit", defaultDeadLetters), maxDeadLetters),
	}
	search.Contains, err = readSearchTerm(&parameters, "contains")
	return search, errors.Join(err, parameters.err, checkName("queue", search.Queue), checkGroup(search.Group))
}

func appendFoundDeadLetters(dst []byte, found *admin.FoundDeadLetters) []byte {
	dst = appendList(dst, `{"messages":`, found.Letters, appendDeadLetter)
	dst = appendCount(dst, `,"scanned":`, found.Scanned)
	dst = appendCount(dst, `,"unreadable":`, found.Unreadable)
	if found.NextAfter != "" {
		dst = appendField(dst, `,"nextAfter":`, found.NextAfter)
	}
	return append(dst, '}')
}
