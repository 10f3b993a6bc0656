package action

import (
	"context"
	"errors"
	"slices"
	"time"

	"waggle/api/sqs/protocol"
	"waggle/broker"
)

// maxRedrives bounds the claims of a receive that bring only messages to move, once its wait is over.
const maxRedrives = 20

// receive is one request.
type receive struct {
	*Service
	in      *protocol.ReceiveMessage
	arrived time.Time
}

func (s *Service) receiveMessage(ctx context.Context, caller *Caller, in *protocol.ReceiveMessage) (Result, error) {
	call := &receive{Service: s, in: in, arrived: time.Now()}
	var result Result
	err := s.withQueue(ctx, caller, in.Target, func(q *queue) (err error) {
		result, err = call.attempt(ctx, q)
		return err
	})
	return result, err
}

// request combines the parameters with the queue's defaults.
func (c *receive) request(q *queue) (broker.SQSReceive, error) {
	batch, err := numberOr(c.in.MaxNumberOfMessages, "MaxNumberOfMessages", 1, maxBatchEntries, 1)
	if err != nil {
		return broker.SQSReceive{}, err
	}
	wait, err := numberOr(c.in.WaitTimeSeconds, "WaitTimeSeconds", 0, maxWaitSeconds, q.settings.WaitSeconds)
	if err != nil {
		return broker.SQSReceive{}, err
	}
	usual := min(int64(q.Options().LeaseTime), maxVisibilitySeconds)
	visibility, err := numberOr(c.in.VisibilityTimeout, "VisibilityTimeout", 0, maxVisibilitySeconds, usual)
	if err != nil {
		return broker.SQSReceive{}, err
	}

	request := broker.SQSReceive{
		Queue:       q.SQSQueue,
		Delivery:    broker.PerMessage,
		Batch:       int(batch),
		Visibility:  time.Duration(visibility) * time.Second,
		Wait:        wait > 0,
		Deadline:    c.arrived.Add(time.Duration(wait) * time.Second),
		MaxReceives: q.settings.MaxReceiveCount,
	}
	if q.fifo() {
		request.Delivery = broker.PerKey
	}
	return request, nil
}

func (c *receive) attempt(ctx context.Context, q *queue) (Result, error) {
	request, err := c.request(q)
	if err != nil {
		return Result{}, err
	}

	for claims := 0; claims < maxRedrives || time.Now().Before(request.Deadline); claims++ {
		received, err := c.broker.ReceiveSQS(ctx, request)
		if err != nil {
			return Result{}, receiveError(q.doubt(err))
		}
		if received == nil {
			break
		}

		messages, err := c.redrive(ctx, q, received.Messages, request.Visibility)
		if err != nil {
			received.GiveBack()
			return Result{}, err
		}
		if len(messages) > 0 {
			return c.result(q, received, messages), nil
		}
		received.Release()
	}
	return Result{Output: &protocol.Received{}}, nil
}

func (c *receive) result(q *queue, received *broker.SQSReceived, messages []broker.SQSMessage) Result {
	wanted := selection{
		system:  slices.Concat(c.in.AttributeNames, c.in.MessageSystemAttributeNames),
		message: c.in.MessageAttributeNames,
	}
	out := &protocol.Received{Messages: make([]protocol.Message, len(messages))}
	for i := range messages {
		out.Messages[i] = c.present(&messages[i], q, wanted)
	}

	done := func(written bool) {
		if written {
			received.Release()
		} else {
			received.GiveBack()
		}
	}
	return Result{Output: out, Done: done}
}

func receiveError(err error) error {
	if errors.Is(err, broker.ErrInFlightLimit) {
		return protocol.OverLimit.Errorf("too many messages are in flight; delete some, or use a long poll")
	}

	if mismatch, ok := errors.AsType[*broker.DeliveryMismatchError](err); ok {
		return protocol.UnsupportedOperation.Errorf("the queue's consumer group %q uses %s delivery, and SQS needs "+
			"%s delivery; change it with `waggle group configure`",
			broker.SQSGroup, mismatch.Stored, mismatch.Requested)
	}
	return err
}
