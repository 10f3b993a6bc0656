package action

import (
	"context"
	"time"

	"waggle/api/sqs/protocol"
	"waggle/broker"
)

// change is a delete or a visibility change. err is set if its parameters are invalid.
type change struct {
	broker.SQSHandleChange
	err error
}

func newChange(handle string) change {
	c := change{SQSHandleChange: broker.SQSHandleChange{Handle: handle}}
	if handle == "" {
		c.err = protocol.MissingParameter.Errorf("the request must contain the parameter ReceiptHandle")
	}
	return c
}

func deletion(handle string) change {
	c := newChange(handle)
	c.Delete = true
	return c
}

func visibilityChange(handle string, timeout *int64) change {
	if timeout == nil {
		return change{err: protocol.MissingParameter.Errorf("the request must contain the parameter VisibilityTimeout")}
	}

	seconds, err := numberOr(timeout, "VisibilityTimeout", 0, maxVisibilitySeconds, 0)
	if err != nil {
		return change{err: err}
	}

	c := newChange(handle)
	c.Visibility = time.Duration(seconds) * time.Second
	return c
}

func (s *Service) changeOne(ctx context.Context, caller *Caller, target protocol.Target, c change,
) (*protocol.Empty, error) {
	return &protocol.Empty{}, only(s.change(ctx, caller, target, []change{c}))
}

func (s *Service) deleteMessageBatch(ctx context.Context, caller *Caller, in *protocol.DeleteMessageBatch,
) (*protocol.ChangedBatch, error) {
	ids := make([]string, len(in.Entries))
	changes := make([]change, len(in.Entries))
	for i, entry := range in.Entries {
		ids[i] = entry.ID
		changes[i] = deletion(entry.ReceiptHandle)
	}
	return s.changeBatch(ctx, caller, in.Target, ids, changes)
}

func (s *Service) changeVisibilityBatch(ctx context.Context, caller *Caller, in *protocol.ChangeMessageVisibilityBatch,
) (*protocol.ChangedBatch, error) {
	ids := make([]string, len(in.Entries))
	changes := make([]change, len(in.Entries))
	for i, entry := range in.Entries {
		timeout := entry.VisibilityTimeout
		if timeout == nil { // optional only in a batch, where some SDKs leave out a zero
			timeout = new(int64)
		}
		ids[i] = entry.ID
		changes[i] = visibilityChange(entry.ReceiptHandle, timeout)
	}
	return s.changeBatch(ctx, caller, in.Target, ids, changes)
}

func (s *Service) changeBatch(ctx context.Context, caller *Caller, target protocol.Target, ids []string,
	changes []change,
) (*protocol.ChangedBatch, error) {
	if err := checkBatch(ids); err != nil {
		return nil, err
	}
	refusals, err := s.change(ctx, caller, target, changes)
	if err != nil {
		return nil, err
	}

	out := &protocol.ChangedBatch{Successful: []protocol.ChangedEntry{}, Failed: []protocol.FailedEntry{}}
	for i, refusal := range refusals {
		if refusal != nil {
			out.Failed = append(out.Failed, failedEntry(ids[i], refusal))
		} else {
			out.Successful = append(out.Successful, protocol.ChangedEntry{ID: ids[i]})
		}
	}
	return out, nil
}

// change has the results of forEntries.
func (s *Service) change(ctx context.Context, caller *Caller, target protocol.Target, changes []change,
) ([]*protocol.Error, error) {
	return s.forEntries(ctx, caller, target, len(changes), func(q *queue, pending []int, errs []error) error {
		var valid []int
		var requests []broker.SQSHandleChange
		for _, i := range pending {
			errs[i] = changes[i].err
			if errs[i] == nil {
				valid = append(valid, i)
				requests = append(requests, changes[i].SQSHandleChange)
			}
		}

		outcomes, err := s.broker.ChangeSQS(ctx, q.SQSQueue, requests)
		for k, i := range valid {
			errs[i] = err
			if err == nil {
				errs[i] = changeError(q, &changes[i], outcomes[k])
			}
		}
		return nil
	})
}

// changeError returns nil if the client is told that the change has succeeded.
func changeError(q *queue, c *change, outcome broker.SQSOutcome) error {
	deleted := outcome == broker.SQSAlreadyDeleted || outcome == broker.SQSGroupDeleted
	switch {
	case outcome == broker.SQSChanged:
		return nil
	case !q.fresh && (outcome == broker.SQSForeign || outcome == broker.SQSGroupDeleted):
		return broker.ErrQueueChanged // the queue may have been deleted or replaced
	case outcome == broker.SQSForeign:
		return protocol.ReceiptHandleIsInvalid.Errorf("the receipt handle was not issued for this queue; " +
			"pass the one from ReceiveMessage unchanged")
	case outcome == broker.SQSTooLate:
		return protocol.InvalidParameterValue.Errorf("the VisibilityTimeout would end more than 12 hours after " +
			"the message was received; use a shorter one")
	case deleted && c.Delete, outcome == broker.SQSSuperseded && !q.fifo():
		return nil
	case deleted:
		return protocol.InvalidParameterValue.Errorf("the receipt handle is invalid: its message has been deleted")
	case outcome == broker.SQSExpired && !q.fifo():
		return protocol.MessageNotInflight.Errorf("the message's visibility timeout has ended, and too many " +
			"messages are in flight to hide it again; receive it again")
	default:
		return protocol.InvalidParameterValue.Errorf("The receipt handle has expired. Receive the message again, " +
			"and use a longer visibility timeout.")
	}
}
