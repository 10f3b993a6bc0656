package action

import (
	"context"
	"slices"
	"strconv"

	"waggle/api/sqs/protocol"
	"waggle/broker"
	"waggle/feature/timer"
)

func (s *Service) sendMessage(ctx context.Context, caller *Caller, in *protocol.SendMessage) (*protocol.Sent, error) {
	call := s.newSend(caller, []*protocol.Outgoing{&in.Outgoing})
	if err := only(call.run(ctx, in.Target)); err != nil {
		return nil, err
	}
	return &call.sent[0], nil
}

func (s *Service) sendMessageBatch(ctx context.Context, caller *Caller, in *protocol.SendMessageBatch,
) (*protocol.SentBatch, error) {
	ids := make([]string, len(in.Entries))
	messages := make([]*protocol.Outgoing, len(in.Entries))
	size := 0
	for i := range in.Entries {
		ids[i] = in.Entries[i].ID
		messages[i] = &in.Entries[i].Outgoing
		size += sizeOf(messages[i])
	}
	if err := checkBatch(ids); err != nil {
		return nil, err
	}
	if size > maxMessageBytes {
		return nil, protocol.BatchRequestTooLong.Errorf("the batch has %d bytes; send at most %d at a time",
			size, maxMessageBytes)
	}

	call := s.newSend(caller, messages)
	call.isBatch = true
	refusals, err := call.run(ctx, in.Target)
	if err != nil {
		return nil, err
	}

	out := &protocol.SentBatch{Successful: []protocol.SentEntry{}, Failed: []protocol.FailedEntry{}}
	for i, refusal := range refusals {
		if refusal != nil {
			out.Failed = append(out.Failed, failedEntry(ids[i], refusal))
		} else {
			out.Successful = append(out.Successful, protocol.SentEntry{ID: ids[i], Sent: call.sent[i]})
		}
	}
	return out, nil
}

// send is one request. Its slices have an element for each message.
type send struct {
	*Service
	caller   *Caller
	isBatch  bool
	messages []*protocol.Outgoing
	parsed   []*incoming
	sent     []protocol.Sent
}

func (s *Service) newSend(caller *Caller, messages []*protocol.Outgoing) *send {
	return &send{
		Service: s, caller: caller, messages: messages,
		parsed: make([]*incoming, len(messages)), sent: make([]protocol.Sent, len(messages)),
	}
}

func (c *send) run(ctx context.Context, target protocol.Target) ([]*protocol.Error, error) {
	return c.forEntries(ctx, c.caller, target, len(c.messages), func(q *queue, pending []int, errs []error) error {
		err := c.checkFIFOBatch(q)
		if err != nil && !q.fresh {
			return broker.ErrQueueChanged // the refusal may rest on outdated settings
		}
		if err != nil {
			return err
		}

		c.attempt(ctx, q, pending, errs)
		return nil
	})
}

// checkFIFOBatch finds the mistakes in an entry for which AWS refuses the whole batch. In a batch, a missing group is
// no MissingParameter.
func (c *send) checkFIFOBatch(q *queue) error {
	if !c.isBatch || !q.fifo() {
		return nil
	}

	for _, message := range c.messages {
		if message.MessageDeduplicationID == "" && !q.settings.ContentBasedDeduplication {
			return protocol.InvalidParameterValue.Errorf("every entry needs a MessageDeduplicationId, " +
				"or the queue needs ContentBasedDeduplication")
		}
		if message.MessageGroupID == "" {
			return protocol.InvalidParameterValue.Errorf("every entry must contain the parameter MessageGroupId")
		}
	}
	return nil
}

func (c *send) attempt(ctx context.Context, q *queue, pending []int, errs []error) {
	var immediate, delayed []int
	for _, i := range pending {
		c.parsed[i], errs[i] = parseMessage(c.messages[i], q, c.caller.TraceHeader)
		switch {
		case errs[i] != nil:
		case c.parsed[i].delay > 0:
			delayed = append(delayed, i)
		default:
			immediate = append(immediate, i)
		}
	}

	// A refusal may rest on outdated settings. The valid messages wait too, which keeps the order of a group.
	if !q.fresh && slices.ContainsFunc(pending, func(i int) bool { return errs[i] != nil }) {
		for _, i := range pending {
			errs[i] = broker.ErrQueueChanged
		}
		return
	}

	partition := strconv.FormatUint(c.sends.Add(1)%uint64(q.Options().KeyPartitions), 10)
	if len(immediate) > 0 {
		c.store(ctx, q, partition, immediate, errs)
	}
	if len(delayed) > 0 {
		c.hold(ctx, q, partition, delayed, errs)
	}
}

// store appends the messages at the indexes.
func (c *send) store(ctx context.Context, q *queue, partition string, indexes []int, errs []error) {
	request := broker.SQSSend{Queue: q.SQSQueue, ProducerSub: c.caller.Subject}
	for _, i := range indexes {
		request.Items = append(request.Items, c.parsed[i].item(q, partition))
		if q.fifo() && !q.settings.DeduplicatePerGroup {
			request.UniqueIDs = append(request.UniqueIDs, c.parsed[i].deduplicationID)
		}
	}

	for k, result := range c.broker.SendSQS(ctx, request) {
		i := indexes[k]
		errs[i] = q.doubt(result.Err)
		c.sent[i] = c.parsed[i].sent(result.ID)
	}
}

// hold stores the messages at the indexes as timers.
func (c *send) hold(ctx context.Context, q *queue, partition string, indexes []int, errs []error) {
	var pushes []timer.Push
	for _, i := range indexes {
		pushes = append(pushes, timer.Push{Item: c.parsed[i].item(q, partition), Delay: c.parsed[i].delay})
	}

	ids, err := c.Timers.Hold(ctx, q.SQSQueue, c.caller.Subject, pushes)
	for k, i := range indexes {
		errs[i] = q.doubt(err)
		if err == nil {
			c.sent[i] = c.parsed[i].sent(ids[k])
		}
	}
}
