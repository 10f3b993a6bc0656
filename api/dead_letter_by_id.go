package api

import (
	"context"
	"net/http"
	"strconv"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/feature/admin"
)

func (s *deadLetterHandlers) deadLetterRoutes() []*web.Route {
	show, remove := serveDeadLetter(s.reader.DeadLetter), serveDeadLetter(s.reader.DeleteDeadLetter)
	return []*web.Route{
		{
			Pattern: "/api/v1/dlq/:id", Scoped: true, NoSlash: true, Methods: map[string]web.Handler{
				http.MethodGet: show, http.MethodHead: show, http.MethodDelete: remove,
			},
		},
	}
}

func serveDeadLetter(do func(context.Context, uuid.UUID, int64) (*admin.DeadLetter, error)) web.Handler {
	return func(x *web.Exchange) {
		id, _ := strconv.ParseInt(x.Names[0], 10, 64) // no dead letter has the ID 0
		switch letter, err := do(x.Context(), x.Tenant, id); {
		case err != nil:
			x.FailBroker("dead letter request failed", err)
		case letter == nil:
			x.Fail(http.StatusNotFound, "no such dead letter: it may have been replayed or deleted", "")
		default:
			x.Answer(http.StatusOK, func(dst []byte) []byte { return appendDeadLetter(dst, letter) })
		}
	}
}
