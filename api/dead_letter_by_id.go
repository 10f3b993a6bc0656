package api

import (
	"context"
	"net/http"
	"strconv"

	"github.com/google/uuid"

	"waggle/feature/admin"
)

// DeadLetterStore serves single dead letters. Its methods return nil for one that the tenant does not have.
type DeadLetterStore interface {
	DeadLetter(ctx context.Context, tenant uuid.UUID, id int64) (*admin.DeadLetter, error)
	DeleteDeadLetter(ctx context.Context, tenant uuid.UUID, id int64) (*admin.DeadLetter, error)
}

func (s *Server) deadLetterRoutes() []*route {
	show, remove := serveDeadLetter(s.parts.DeadLetters.DeadLetter), serveDeadLetter(s.parts.DeadLetters.DeleteDeadLetter)
	return []*route{{pattern: "/api/v1/dlq/:id", scoped: true, noSlash: true, methods: map[string]handler{http.MethodGet: show, http.MethodHead: show, http.MethodDelete: remove}}}
}

func serveDeadLetter(do func(context.Context, uuid.UUID, int64) (*admin.DeadLetter, error)) handler {
	return func(x *exchange) {
		id, _ := strconv.ParseInt(x.names[0], 10, 64) // no dead letter has the ID 0
		switch letter, err := do(x.r.Context(), x.tenant, id); {
		case err != nil:
			x.failBroker("dead letter request failed", err)
		case letter == nil:
			x.fail(http.StatusNotFound, "no such dead letter: it may have been replayed or deleted", "")
		default:
			x.answer(http.StatusOK, func(dst []byte) []byte { return appendDeadLetter(dst, letter) })
		}
	}
}
