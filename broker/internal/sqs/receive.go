package sqs

import (
	"context"
	"time"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch"
	"waggle/broker/internal/pop"
	"waggle/broker/wireid"
	"waggle/internal/domain/tally"
)

// maxSQSReceiveBytes holds ten messages of the largest size that SQS allows, with their metadata.
const maxSQSReceiveBytes = 11 << 20

// SQSReceive asks for messages of the group SQSGroup, which starts at the oldest message.
type SQSReceive struct {
	// Queue is never created.
	Queue SQSQueue
	// Delivery is PerKey or PerMessage.
	Delivery contract.Delivery
	// Batch is the most messages to return. With PerKey, one key is exhausted before the next is taken.
	Batch int
	// Visibility is the time for which each message is leased. It may be zero.
	Visibility time.Duration
	// Wait lets the call wait for messages until Deadline.
	Wait bool
	// Deadline may have passed.
	Deadline time.Time
	// MaxReceives, if positive, is the number of deliveries after which a message is Overdue.
	MaxReceives int
}

// SQSMessage is one delivery of a message.
type SQSMessage struct {
	contract.Message
	// Handle names the delivery in ChangeSQS, on any broker.
	Handle string
	// Receives counts the deliveries, this one included.
	Receives int
	// FirstReceivedAt is the time of the first one.
	FirstReceivedAt time.Time
	// Overdue says that Receives is above MaxReceives. The message is leased for long enough to pass it to MoveSQS,
	// whatever the visibility.
	Overdue bool

	receipt wireid.Receipt
}

// SQSReceived is the result of a receive. Call Release or GiveBack when the response has been written or has failed.
type SQSReceived struct {
	// Messages are in order within each partition.
	Messages []SQSMessage

	answer *pop.PopAnswer
}

// Release frees the memory that is reserved for the messages.
func (r *SQSReceived) Release() { r.answer.Release() }

// GiveBack is Release for messages that have not reached the consumer. Their delivery does not count.
func (r *SQSReceived) GiveBack() { pop.GiveBack(r.answer) }

// ReceiveSQS leases messages. It returns nil if there are none. Its errors include ErrQueueChanged, ErrInFlightLimit
// and *DeliveryMismatchError.
func (svc *Service) ReceiveSQS(ctx context.Context, receive SQSReceive) (*SQSReceived, error) {
	q := receive.Queue.queue
	visit := svc.tally.Enter(q.TallyGroup(contract.SQSGroup), tally.Sender(ctx))
	defer visit.Leave()

	terms := dispatch.ReceiveTerms{Queue: q, Visibility: receive.Visibility, MaxReceives: receive.MaxReceives}
	answer, claimed, err := svc.pops.Receive(ctx, contract.PopRequest{
		Tenant: q.Tenant, Queue: q.Name, Group: contract.SQSGroup, SubscriptionMode: "all", Delivery: receive.Delivery,
		Batch: receive.Batch, PerKey: receive.Batch, MaxBytes: maxSQSReceiveBytes,
		Wait: receive.Wait, Timeout: max(time.Until(receive.Deadline), 0),
	}, terms)
	if answer == nil {
		return nil, err
	}

	received := &SQSReceived{answer: answer, Messages: make([]SQSMessage, len(claimed.Messages))}
	for i, delivered := range claimed.Messages {
		receipt := wireid.Receipt{
			Queue: q.ID, Partition: delivered.Partition, Offset: delivered.Offset,
			Lease: answer.Lease, ReceivedAt: claimed.At.UnixMilli(),
		}
		received.Messages[i] = SQSMessage{
			Message: contract.Message(delivered.Content), Handle: svc.ids.Handle(receipt), receipt: receipt,
			Receives: delivered.Attempt, FirstReceivedAt: time.UnixMicro(delivered.FirstDelivered),
			Overdue: receive.MaxReceives > 0 && delivered.Attempt > receive.MaxReceives,
		}
	}
	return received, nil
}
