package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/feature/admin"
)

// kafkaReader is the optional part of Reads that lists the members of Kafka groups.
type kafkaReader interface {
	KafkaMembership(ctx context.Context, tenant uuid.UUID, queue, group string) (*admin.KafkaMembership, error)
}

// sqsCounter is the optional part of a Broker that counts messages as SQS does.
type sqsCounter interface {
	CountSQSMessages(ctx context.Context, tenant uuid.UUID, queue string) (*broker.SQSCounts, error)
}

var (
	_ kafkaReader = (*admin.Reader)(nil)
	_ sqsCounter  = (*broker.Broker)(nil)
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
func (s *Server) showProtocols(x *exchange) {
	queue, group, err := readProtocolQuery(parseQuery(x.r.URL.RawQuery))
	if err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	var status protocolStatus
	if reader, ok := s.parts.Reads.(kafkaReader); ok {
		status.Kafka, err = reader.KafkaMembership(x.r.Context(), x.tenant, queue, group)
		if err != nil {
			x.failBroker("Kafka members not read", err)
			return
		}
	}

	if counter, ok := s.parts.Broker.(sqsCounter); ok && group == broker.SQSGroup {
		counts, err := counter.CountSQSMessages(x.r.Context(), x.tenant, queue)
		if err != nil && !errors.Is(err, broker.ErrUnknownQueue) {
			x.failBroker("SQS messages not counted", err)
			return
		}
		if counts != nil {
			status.SQS = &sqsCounts{Visible: counts.Visible, InFlight: counts.Leased, Delayed: counts.Delayed}
		}
	}
	x.marshal(status, nil)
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
