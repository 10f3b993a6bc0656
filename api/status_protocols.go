package api

import (
	"errors"
	"net/http"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/feature/admin"
)

// protocolStatus has a member for each protocol that uses a group.
type protocolStatus struct {
	Kafka *admin.KafkaMembership `json:"kafka,omitempty"`
	SQS   *sqsCounts             `json:"sqs,omitempty"`
}

type sqsCounts struct {
	Visible  int64 `json:"visible"`
	InFlight int64 `json:"inFlight"`
	Delayed  int64 `json:"delayed"`
}

// showProtocols is GET /api/v1/status/protocols: a group as its Kafka and SQS clients see it.
func (s *groupHandlers) showProtocols(x *web.Exchange) {
	queue, group, err := readProtocolQuery(parseQuery(x.R.URL.RawQuery))
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	var status protocolStatus
	status.Kafka, err = s.reader.KafkaMembership(x.Context(), x.Tenant, queue, group)
	if err != nil {
		x.FailBroker("Kafka members not read", err)
		return
	}

	if group == broker.SQSGroup {
		counts, err := s.broker.CountSQSMessages(x.Context(), x.Tenant, queue)
		if err != nil && !errors.Is(err, broker.ErrUnknownQueue) {
			x.FailBroker("SQS messages not counted", err)
			return
		}
		if counts != nil {
			status.SQS = &sqsCounts{Visible: counts.Visible, InFlight: counts.Leased, Delayed: counts.Delayed}
		}
	}
	x.Marshal(status, nil)
}

func readProtocolQuery(q query) (queue, group string, err error) {
	parameters := typed{query: q}
	name := parameters.optional("queue")
	group = parameters.text("group")

	switch {
	case parameters.err != nil:
		return "", "", parameters.err
	case name == nil:
		return "", "", errors.New("queue is required")
	case group == "":
		return "", "", errors.New("group is required")
	}
	return *name, group, errors.Join(checkName("queue", *name), checkGroup(group))
}
