package api

import (
	"errors"
	"net/http"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/feature/admin"
)

// showMessageGroups is GET /api/v1/status/message.
func (s *messageHandlers) showMessageGroups(x *web.Exchange) {
	asked, err := readMessageGroupsQuery(parseQuery(x.R.URL.RawQuery))
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	page, err := s.reader.MessageGroups(x.Context(), x.Tenant, asked)
	switch {
	case err != nil:
		x.FailBroker("read the states of a message failed", err)
	case page == nil:
		x.Fail(http.StatusNotFound, "the partition has no retained message or dead letter with this ID", "")
	default:
		x.Marshal(page, nil)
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
