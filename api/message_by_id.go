package api

import (
	"context"
	"net/http"

	"github.com/google/uuid"

	"waggle/api/jsonwire"
	"waggle/feature/admin"
)

// MessageFinder finds a message without its partition. It returns nil for one that the tenant does not have.
type MessageFinder interface {
	MessageByID(ctx context.Context, tenant, id uuid.UUID) (*admin.Message, error)
}

func (s *Server) messageByIDRoutes() []*route {
	get := func(pattern string, handle handler) *route {
		methods := map[string]handler{http.MethodGet: handle, http.MethodHead: handle}
		return &route{pattern: pattern, scoped: true, noSlash: true, methods: methods}
	}

	return []*route{
		get("/api/v1/resources/messages", s.inTurn(s.searchMessages)),
		get("/api/v1/resources/messages/:id", s.locateMessage),
		get("/api/v1/status/message", s.inTurn(s.showMessageGroups)),
	}
}

func (s *Server) locateMessage(x *exchange) {
	id, _ := uuid.Parse(x.names[0]) // no message has the nil ID
	switch m, err := s.parts.Messages.MessageByID(x.r.Context(), x.tenant, id); {
	case err != nil:
		x.failBroker("message lookup failed", err)
	case m == nil:
		x.fail(http.StatusNotFound, "no retained message has this ID; find one that a timer or the spool stored by its transaction ID", "")
	default:
		x.answer(http.StatusOK, func(dst []byte) []byte {
			dst = appendField(appendField(dst, `{"queue":`, m.Queue), `,"partition":`, m.Partition)
			return append(appendField(jsonwire.AppendUUID(append(dst, `,"partitionId":`...), m.PartitionID), `,"transactionId":`, m.TransactionID), '}')
		})
	}
}
