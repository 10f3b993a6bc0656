package action

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"waggle/api/sqs/action/store"
	"waggle/api/sqs/protocol"
	"waggle/pg"
)

// The names of the queue attributes that clients can only read.
const (
	allQueueAttributes = "All"
	queueARNName       = "QueueArn"
	createdName        = "CreatedTimestamp"
	modifiedName       = "LastModifiedTimestamp"
	visibleName        = "ApproximateNumberOfMessages"
	leasedName         = "ApproximateNumberOfMessagesNotVisible"
	delayedName        = "ApproximateNumberOfMessagesDelayed"
)

var readOnlyAttributes = []string{
	allQueueAttributes, queueARNName, createdName, modifiedName, visibleName, leasedName, delayedName,
}

// wantedAttributes is the set of names in a GetQueueAttributes request.
type wantedAttributes map[string]bool

func (w wantedAttributes) anyOf(names ...string) bool {
	return w[allQueueAttributes] || slices.ContainsFunc(names, func(name string) bool { return w[name] })
}

func (s *Service) getQueueAttributes(ctx context.Context, caller *Caller, in *protocol.GetQueueAttributes,
) (*protocol.QueueAttributes, error) {
	wanted := wantedAttributes{}
	for _, name := range in.AttributeNames {
		_, settable := queueAttributes[name]
		if !settable && !slices.Contains(readOnlyAttributes, name) {
			return nil, protocol.InvalidAttributeName.Errorf("%.80q is not a queue attribute", name)
		}
		wanted[name] = true
	}

	q, err := s.readTarget(ctx, caller, in.Target)
	if err != nil {
		return nil, err
	}

	values := s.configOf(q).attributes()
	values[queueARNName] = s.queueARN(q.Name())
	if err := s.addTimestamps(ctx, q, wanted, values); err != nil {
		return nil, err
	}
	if err := s.addCounts(ctx, q, wanted, values); err != nil {
		return nil, err
	}

	maps.DeleteFunc(values, func(name, value string) bool { return value == "" || !wanted.anyOf(name) })
	return &protocol.QueueAttributes{Attributes: values}, nil
}

// attributes returns the attributes that can be set on this type of queue.
func (c *queueConfig) attributes() map[string]string {
	values := map[string]string{}
	for name, attribute := range queueAttributes {
		if !attribute.fifoOnly || isFIFO(c.name) {
			values[name] = attribute.show(c)
		}
	}
	return values
}

func (s *Service) addTimestamps(ctx context.Context, q *queue, wanted wantedAttributes, into map[string]string) error {
	if !wanted.anyOf(createdName, modifiedName) {
		return nil
	}

	created, err := store.CreatedAt(pg.InHistory(ctx, q.History()), s.Env.DB, q.ID())
	if errors.Is(err, pg.ErrNoQueue) {
		return errNoQueue
	}
	if err != nil {
		return err
	}

	into[createdName] = strconv.FormatInt(created.Unix(), 10)
	into[modifiedName] = strconv.FormatInt(max(created.Unix(), q.settings.ModifiedAt), 10)
	return nil
}

func (s *Service) addCounts(ctx context.Context, q *queue, wanted wantedAttributes, into map[string]string) error {
	if !wanted.anyOf(visibleName, leasedName, delayedName) {
		return nil
	}

	counts, err := store.CountMessages(pg.InHistory(ctx, q.History()), s.Env.DB, q.SQSQueue, wanted.anyOf(delayedName))
	if err != nil {
		return err
	}

	into[visibleName] = strconv.FormatInt(counts.Visible, 10)
	into[leasedName] = strconv.FormatInt(counts.Leased, 10)
	into[delayedName] = strconv.FormatInt(counts.Delayed, 10)
	return nil
}
