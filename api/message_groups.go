package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/google/uuid"

	"waggle/feature/admin"
)

// MessageGroupReads is an optional part of MessageFinder. *admin.Reader implements it.
type MessageGroupReads interface {
	// MessageGroups returns the state of a message in its queue's groups, or nil if the tenant has no such message.
	MessageGroups(ctx context.Context, tenant uuid.UUID, q admin.MessageGroupsQuery) (*admin.MessageGroups, error)
}

// showMessageGroups is GET /api/v1/status/message.
func (s *Server) showMessageGroups(x *exchange) {
	asked, err := readMessageGroupsQuery(parseQuery(x.r.URL.RawQuery))
	if err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	reads, ok := s.parts.Messages.(MessageGroupReads)
	if !ok {
		noSuchRoute(x)
		return
	}

	page, err := reads.MessageGroups(x.r.Context(), x.tenant, asked)
	switch {
	case err != nil:
		x.failBroker("read the states of a message failed", err)
	case page == nil:
		x.fail(http.StatusNotFound, "the partition has no retained message or dead letter with this ID", "")
	default:
		x.marshal(page, nil)
	}
}

func readMessageGroupsQuery(q query) (admin.MessageGroupsQuery, error) {
	parameters := typed{query: q}
	asked := admin.MessageGroupsQuery{
		ID:    parameters.text("id"),
		After: parameters.text("after"),
		Limit: parameters.number("limit", defaultPage),
	}

	var err error
	if asked.Partition, err = uuid.Parse(parameters.text("partitionId")); err != nil {
		return asked, errors.New("partitionId is required and must be a UUID")
	}
	if asked.ID == "" || len(asked.ID) > maxTransactionID {
		return asked, errors.New("id is required and must be a message ID or a transaction ID")
	}
	return asked, parameters.err
}
