package action

import (
	"context"

	"waggle/api/auth"
	"waggle/api/sqs/protocol"
)

// levelOf returns the role that an action needs.
func levelOf(input any) auth.Level {
	switch input.(type) {
	case *protocol.GetQueueURL:
		return auth.Public
	case *protocol.SendMessage, *protocol.SendMessageBatch:
		return auth.WriteOnly
	case *protocol.ListQueues, *protocol.GetQueueAttributes, *protocol.ListQueueTags,
		*protocol.ListDeadLetterSourceQueues:
		return auth.ReadOnly
	case *protocol.DeleteQueue:
		return auth.Admin
	default:
		return auth.ReadWrite
	}
}

func (s *Service) dispatch(ctx context.Context, caller *Caller, input any) (Result, error) {
	if err := caller.authorize(input); err != nil {
		return Result{}, err
	}

	switch in := input.(type) {
	// Messages
	case *protocol.SendMessage:
		return output(s.sendMessage(ctx, caller, in))
	case *protocol.SendMessageBatch:
		return output(s.sendMessageBatch(ctx, caller, in))
	case *protocol.ReceiveMessage:
		return s.receiveMessage(ctx, caller, in)
	case *protocol.DeleteMessage:
		return output(s.changeOne(ctx, caller, in.Target, deletion(in.ReceiptHandle)))
	case *protocol.DeleteMessageBatch:
		return output(s.deleteMessageBatch(ctx, caller, in))
	case *protocol.ChangeMessageVisibility:
		return output(s.changeOne(ctx, caller, in.Target, visibilityChange(in.ReceiptHandle, in.VisibilityTimeout)))
	case *protocol.ChangeMessageVisibilityBatch:
		return output(s.changeVisibilityBatch(ctx, caller, in))

	// Queues
	case *protocol.CreateQueue:
		return output(s.createQueue(ctx, caller, in))
	case *protocol.GetQueueURL:
		return output(s.getQueueURL(ctx, caller, in))
	case *protocol.DeleteQueue:
		return output(s.deleteQueue(ctx, caller, in))
	case *protocol.PurgeQueue:
		return output(s.purgeQueue(ctx, caller, in))
	case *protocol.ListQueues:
		return output(s.listQueues(ctx, caller, in))
	case *protocol.ListDeadLetterSourceQueues:
		return output(s.listSourceQueues(ctx, caller, in))
	case *protocol.GetQueueAttributes:
		return output(s.getQueueAttributes(ctx, caller, in))
	case *protocol.SetQueueAttributes:
		return output(s.setQueueAttributes(ctx, caller, in))
	case *protocol.TagQueue:
		return output(s.tagQueue(ctx, caller, in))
	case *protocol.UntagQueue:
		return output(s.untagQueue(ctx, caller, in))
	case *protocol.ListQueueTags:
		return output(s.listQueueTags(ctx, caller, in))

	default:
		return Result{}, protocol.InvalidAction.Errorf("the action with the input %T is not served", in)
	}
}

// output wraps the results of an action that needs no Done.
func output[T any](out *T, err error) (Result, error) { return Result{Output: out}, err }
