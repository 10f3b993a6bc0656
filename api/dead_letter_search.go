package api

import (
	"errors"
	"net/http"

	"waggle/api/internal/web"
	"waggle/feature/admin"
	"waggle/internal/domain/taskinfo"
)

func (s *deadLetterHandlers) deadLetterSearchRoutes() []*web.Route {
	read := func(serve web.Handler) map[string]web.Handler {
		limited := s.turns.Limit(serve)
		return map[string]web.Handler{http.MethodGet: limited, http.MethodHead: limited}
	}
	letters := read(s.searchDeadLetters)
	letters[http.MethodDelete] = s.deleteDeadLettersBefore
	return []*web.Route{
		{Pattern: "/api/v1/resources/dead-letters", Scoped: true, Methods: letters},
		{Pattern: "/api/v1/resources/dead-letters/by-task", Scoped: true, Methods: read(s.searchDeadLettersByTask)},
	}
}

// searchDeadLetters is GET /api/v1/resources/dead-letters.
func (s *deadLetterHandlers) searchDeadLetters(x *web.Exchange) { s.serveDeadLetterSearch(x, "") }

// searchDeadLettersByTask is GET /api/v1/resources/dead-letters/by-task. Brokers up to 0.5.0 would ignore a new
// parameter of the other route, but they refuse this one.
func (s *deadLetterHandlers) searchDeadLettersByTask(x *web.Exchange) {
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	task := parameters.text("task")
	if err := errors.Join(parameters.err, taskinfo.CheckName("task", task)); err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	s.serveDeadLetterSearch(x, task)
}

// serveDeadLetterSearch takes an empty task for all dead letters.
func (s *deadLetterHandlers) serveDeadLetterSearch(x *web.Exchange, task string) {
	search, err := readDeadLetterSearch(parseQuery(x.R.URL.RawQuery))
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	search.Task = task
	found, err := s.reader.SearchDeadLetters(x.Context(), x.Tenant, search)
	switch {
	case errors.Is(err, admin.ErrBadAfter):
		x.Fail(http.StatusBadRequest, err.Error(), "")
	case err != nil:
		x.FailBroker("search dead letters failed", err)
	default:
		x.Answer(http.StatusOK, func(dst []byte) []byte { return appendFoundDeadLetters(dst, &found) })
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
