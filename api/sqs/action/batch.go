package action

import (
	"context"
	"errors"
	"slices"

	"waggle/api/sqs/protocol"
	"waggle/broker"
)

const maxEntryIDBytes = 80

// checkBatch refuses a batch as a whole, given the IDs of its entries.
func checkBatch(ids []string) error {
	switch {
	case len(ids) == 0:
		return protocol.EmptyBatchRequest.Errorf("the batch must have at least one entry")
	case len(ids) > maxBatchEntries:
		return protocol.TooManyEntriesInBatchRequest.Errorf("a batch can have at most %d entries", maxBatchEntries)
	}

	for i, id := range ids {
		if len(id) > maxEntryIDBytes || !isIdentifier(id) {
			return protocol.InvalidBatchEntryID.Errorf("entry ID %.80q is invalid: "+
				"use up to %d letters, digits, hyphens and underscores", id, maxEntryIDBytes)
		}
		if slices.Contains(ids[:i], id) {
			return protocol.BatchEntryIDsNotDistinct.Errorf("entry ID %q is repeated; give each entry its own", id)
		}
	}
	return nil
}

// forEntries decides count entries of one queue, and returns the error of each. attempt gets the indexes that are
// undecided and sets their errors. Those that it sets to broker.ErrQueueChanged are attempted again. If it returns
// an error instead, that is the error of all of them, and of the request if there are no others.
//
// The second result refuses the whole request. It is set only if no entry has succeeded, and attempt has returned an
// error or an entry has failed through no fault of its own: SDKs retry requests, but not entries.
func (s *Service) forEntries(ctx context.Context, caller *Caller, target protocol.Target, count int,
	attempt func(q *queue, pending []int, errs []error) error,
) ([]*protocol.Error, error) {
	errs := make([]error, count)
	pending := make([]int, count)
	for i := range pending {
		pending[i] = i
	}

	queueErr := s.withQueue(ctx, caller, target, func(q *queue) error {
		if err := attempt(q, pending, errs); err != nil {
			return err
		}

		pending = slices.DeleteFunc(pending, func(i int) bool { return !errors.Is(errs[i], broker.ErrQueueChanged) })
		if len(pending) > 0 {
			return broker.ErrQueueChanged
		}
		return nil
	})
	for _, i := range pending {
		errs[i] = queueErr
	}

	refusals := make([]*protocol.Error, count)
	for i, err := range errs {
		if err != nil {
			refusals[i] = s.refusal(err)
		}
	}
	if slices.Contains(refusals, nil) {
		return refusals, nil
	}

	if len(pending) > 0 {
		return nil, refusals[pending[0]]
	}
	if i := slices.IndexFunc(refusals, func(e *protocol.Error) bool { return !e.Code.SenderFault() }); i >= 0 {
		return nil, refusals[i]
	}
	return refusals, nil
}

// only returns the error of a request with one entry.
func only(refusals []*protocol.Error, err error) error {
	if err == nil && refusals[0] != nil {
		return refusals[0]
	}
	return err
}

func failedEntry(id string, refusal *protocol.Error) protocol.FailedEntry {
	return protocol.FailedEntry{
		ID:          id,
		SenderFault: refusal.Code.SenderFault(),
		Code:        refusal.Code.Legacy,
		Message:     refusal.Message,
	}
}
