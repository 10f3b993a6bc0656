package action

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/fault"
)

// redrive moves the overdue messages to the dead-letter queue, and returns the messages to deliver. If the target
// cannot take them until someone acts, they are delivered too: otherwise they would block the queue.
func (s *Service) redrive(ctx context.Context, q *queue, messages []broker.SQSMessage, visibility time.Duration,
) ([]broker.SQSMessage, error) {
	move := broker.SQSMove{Source: q.SQSQueue, Target: q.settings.DeadLetterQueue, ByKey: q.fifo()}
	for _, m := range messages {
		if m.Overdue {
			m.Metadata = movedMetadata(&m.Message, q.Name())
			move.Messages = append(move.Messages, m)
		}
	}
	if len(move.Messages) == 0 {
		return messages, nil
	}

	moved, err := s.broker.MoveSQS(ctx, move)
	switch {
	case err == nil && moved:
		s.redriven.Add(float64(len(move.Messages)))
		return slices.DeleteFunc(messages, func(m broker.SQSMessage) bool { return m.Overdue }), nil
	case err == nil:
		return nil, fault.Cause{Reason: fault.Contention, Detail: "a lease ended before its message was redriven"}
	case !errors.Is(err, broker.ErrUnknownQueue) && fault.Retryable(broker.CauseOf(err).Reason):
		return nil, err
	}

	s.stuckLog.Do(func() {
		s.Env.Logger.Warn("the dead-letter queue cannot take messages, so they stay in their queue",
			zap.String("code", "WG0951"), zap.String("queue", q.Name()), zap.String("target", move.Target),
			zap.Error(err))
	})
	return messages, s.keepOverdue(ctx, q, move.Messages, visibility)
}

// keepOverdue gives overdue messages the visibility timeout of the receive.
func (s *Service) keepOverdue(ctx context.Context, q *queue, overdue []broker.SQSMessage, visibility time.Duration,
) error {
	changes := make([]broker.SQSHandleChange, len(overdue))
	for i := range overdue {
		changes[i] = broker.SQSHandleChange{Handle: overdue[i].Handle, Visibility: visibility}
	}

	outcomes, err := s.broker.ChangeSQS(ctx, q.SQSQueue, changes)
	if slices.ContainsFunc(outcomes, func(outcome broker.SQSOutcome) bool { return outcome != broker.SQSChanged }) {
		return fault.Cause{Reason: fault.Contention, Detail: "a lease ended before its message was delivered"}
	}
	return err
}

// movedMetadata adds the source queue and the original send time.
func movedMetadata(m *broker.Message, source string) segment.Metadata {
	attributes := m.Metadata.Attributes()
	attributes.DeadLetterSource = source
	metadata := m.Metadata.WithoutAttributes().WithAttributes(attributes)

	if _, present := metadata.Timestamp(); !present {
		metadata = metadata.WithTimestamp(sentAt(m))
	}
	return metadata
}
