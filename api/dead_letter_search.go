package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/google/uuid"

	"waggle/admin"
)

// deadLetterSearcher is the optional part of DeadLetterStore. Without it, its route returns 404.
type deadLetterSearcher interface {
	SearchDeadLetters(context.Context, uuid.UUID, admin.DeadLetterSearch) (admin.FoundDeadLetters, error)
}

var _ deadLetterSearcher = (*admin.Reader)(nil)

func (s *Server) deadLetterSearchRoute() *route {
	search := s.inTurn(s.searchDeadLetters)
	methods := map[string]handler{http.MethodGet: search, http.MethodHead: search}
	return &route{pattern: "/api/v1/resources/dead-letters", scoped: true, methods: methods}
}

// searchDeadLetters is GET /api/v1/resources/dead-letters.
func (s *Server) searchDeadLetters(x *exchange) {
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
