package api

import (
	"errors"
	"fmt"
	"net/http"

	"waggle/broker"
	"waggle/feature/admin"
)

// showDelivery is GET /api/v1/status/delivery: all that decides whether a group is given the messages of a queue. The queue
// is a parameter and not a part of the path, because a name may end like any path below that of queues.
func (s *Server) showDelivery(x *exchange) {
	asked, err := readDelivery(parseQuery(x.r.URL.RawQuery))
	if err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	if jobs := s.parts.JobLeases; jobs != nil {
		asked.HighestMaxOpen = jobs.HighestMaxOpen()
	}

	delivery, err := s.parts.Reads.Delivery(x.r.Context(), x.tenant, asked)
	switch {
	case err != nil:
		x.failBroker("delivery not read", err)
		return
	case delivery == nil:
		x.fail(http.StatusNotFound, "Queue not found", "queue_not_found")
		return
	case asked.Partition != nil && len(delivery.Partitions) == 0:
		x.fail(http.StatusNotFound, "Partition not found", "partition_not_found")
		return
	}
	here := &delivery.Consumers
	here.ParkedHere, here.PoppedHere, err = s.parts.Broker.Consumers(x.r.Context(), x.tenant, asked.Queue, asked.Group)
	if err != nil {
		x.failBroker("consumers not counted", err)
		return
	}
	for i := range delivery.Partitions {
		if lease := delivery.Partitions[i].Lease; lease != nil {
			if consumer, known := s.parts.Broker.LeasedTo(lease.ID); known {
				lease.Consumer = &admin.LeaseConsumer{
					Address: consumer.Address, ForwardedFor: consumer.ForwardedFor,
					UserAgent: consumer.UserAgent, Subject: consumer.Subject,
				}
			}
		}
	}
	x.marshal(delivery, nil)
}

func readDelivery(q query) (asked admin.DeliveryQuestion, err error) {
	parameters := typed{query: q}
	queue := parameters.optional("queue")
	asked.Group = groupName(parameters.text("group"))
	asked.Partition, asked.TransactionID = parameters.optional("partition"), parameters.optional("transactionId")
	asked.Brief = parameters.flag("brief")
	asked.CheckObjects = parameters.flag("checkObjects")
	switch {
	case parameters.err != nil:
		return asked, parameters.err
	case queue == nil:
		return asked, errors.New("queue is required")
	case asked.Brief && asked.Partition != nil:
		return asked, errors.New("brief cannot be combined with a partition")
	case asked.TransactionID != nil && asked.Partition == nil:
		return asked, errors.New("transactionId requires a partition")
	case asked.TransactionID != nil && len(*asked.TransactionID) > maxTransactionID:
		return asked, fmt.Errorf("transactionId is longer than %d bytes", maxTransactionID)
	}
	asked.Queue = *queue
	if asked.Group == "" {
		asked.Group = broker.QueueMode
	}
	return asked, errors.Join(checkName("queue", asked.Queue), checkGroup(asked.Group), checkOptional("partition", asked.Partition))
}
