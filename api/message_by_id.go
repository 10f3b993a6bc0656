package api

import (
	"net/http"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
)

func (s *messageHandlers) messageByIDRoutes() []*web.Route {
	get := func(pattern string, handle web.Handler) *web.Route {
		methods := map[string]web.Handler{http.MethodGet: handle, http.MethodHead: handle}
		return &web.Route{Pattern: pattern, Scoped: true, NoSlash: true, Methods: methods}
	}

	return []*web.Route{
		get("/api/v1/resources/messages", s.turns.Limit(s.searchMessages)),
		get("/api/v1/resources/messages/:id", s.locateMessage),
		get("/api/v1/status/message", s.turns.Limit(s.showMessageGroups)),
	}
}

func (s *messageHandlers) locateMessage(x *web.Exchange) {
	id, _ := uuid.Parse(x.Names[0]) // no message has the nil ID
	switch m, err := s.reader.MessageByID(x.Context(), x.Tenant, id); {
	case err != nil:
		x.FailBroker("message lookup failed", err)
	case m == nil:
		x.Fail(http.StatusNotFound,
			"no retained message has this ID; find one that a timer or the spool stored by its transaction ID", "")
	default:
		x.Answer(http.StatusOK, func(dst []byte) []byte {
			dst = appendField(appendField(dst, `{"queue":`, m.Queue), `,"partition":`, m.Partition)
			return append(appendField(jsonwire.AppendUUID(append(dst, `,"partitionId":`...), m.PartitionID), `,"transactionId":`, m.TransactionID), '}')
		})
	}
}
