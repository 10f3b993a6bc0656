package api

import (
	"errors"
	"fmt"
	"net/http"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/feature/admin"
)

// showDelivery is GET /api/v1/status/delivery: all that decides whether a group is given the messages of a queue. The queue
// is a parameter and not a part of the path, because a name may end like any path below that of queues.
func (s *groupHandlers) showDelivery(x *web.Exchange) {
	asked, err := readDelivery(parseQuery(x.R.URL.RawQuery))
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	asked.HighestMaxOpen = s.broker.HighestMaxOpen()

	delivery, err := s.reader.Delivery(x.Context(), x.Tenant, asked)
	switch {
	case err != nil:
		x.FailBroker("delivery not read", err)
		return
	case delivery == nil:
		x.Fail(http.StatusNotFound, "Queue not found", "queue_not_found")
		return
	case asked.Partition != nil && len(delivery.Partitions) == 0:
		x.Fail(http.StatusNotFound, "Partition not found", "partition_not_found")
		return
	}
	here := &delivery.Consumers
	here.ParkedHere, here.PoppedHere, err = s.broker.Consumers(x.Context(), x.Tenant, asked.Queue, asked.Group)
	if err != nil {
		x.FailBroker("consumers not counted", err)
		return
	}
	for i := range delivery.Partitions {
		if lease := delivery.Partitions[i].Lease; lease != nil {
			if consumer, known := s.broker.LeasedTo(lease.ID); known {
				lease.Consumer = &admin.LeaseConsumer{
					Address: consumer.Address, ForwardedFor: consumer.ForwardedFor,
					UserAgent: consumer.UserAgent, Subject: consumer.Subject,
				}
			}
		}
	}
	x.Marshal(delivery, nil)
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
