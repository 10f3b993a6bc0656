package action

import (
	"context"
	"errors"

	"waggle/api/sqs/protocol"
	"waggle/broker"
	"waggle/internal/domain/audit"
)

// changesQueue reports whether the action is an administrative change.
func changesQueue(input any) bool {
	switch input.(type) {
	case *protocol.CreateQueue, *protocol.DeleteQueue, *protocol.PurgeQueue, *protocol.SetQueueAttributes,
		*protocol.TagQueue, *protocol.UntagQueue:
		return true
	default:
		return false
	}
}

// dispatchSettled makes an administrative change wait for the database's synchronous standbys, because it may find
// from a plain read that nothing is left to do. Sends and deletes wait in their transactions.
func (s *Service) dispatchSettled(ctx context.Context, caller *Caller, input any) (Result, error) {
	if !changesQueue(input) {
		return s.dispatch(ctx, caller, input)
	}

	actor := caller.Origin
	actor.Subject = caller.Subject
	ctx = audit.WithActor(ctx, s.Env.Audit, actor)

	ctx, settle := s.Env.DB.SettleAfter(ctx)
	result, err := s.dispatch(ctx, caller, input)
	mayMeanDone := err == nil || errors.Is(err, errNoQueue) || errors.Is(err, broker.ErrUnknownQueue)
	if !mayMeanDone {
		return result, err
	}

	if err := settle(); err != nil {
		return Result{}, err
	}
	return result, err
}
