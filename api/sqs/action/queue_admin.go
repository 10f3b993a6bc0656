package action

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"waggle/api/auth"
	"waggle/api/sqs/protocol"
	"waggle/broker"
	"waggle/fault"
	"waggle/internal/domain/audit"
)

var errNoQueueName = protocol.MissingParameter.Errorf("the request must contain the parameter QueueName")

// groupMode returns the delivery mode of broker.SQSGroup in a queue of that name.
func groupMode(name string) broker.Delivery {
	if isFIFO(name) {
		return broker.PerKey
	}
	return broker.PerMessage
}

// readTarget reads the queue of a URL from the database. The queue actions do not use the cache, because without the
// mesh nothing tells a broker that its copy is outdated.
func (s *Service) readTarget(ctx context.Context, caller *Caller, target protocol.Target) (*queue, error) {
	name, err := nameOf(target)
	if err != nil {
		return nil, err
	}
	return s.readQueue(ctx, caller, name)
}

func (s *Service) createQueue(ctx context.Context, caller *Caller, in *protocol.CreateQueue,
) (*protocol.QueueURL, error) {
	if err := checkNewName(in); err != nil {
		return nil, err
	}
	if err := checkTags(in.Tags); err != nil {
		return nil, err
	}

	for range maxQueueTries {
		done, err := s.adoptQueue(ctx, caller, in)
		if err == nil && !done {
			done, err = s.createNewQueue(ctx, caller, in)
		}
		if err != nil {
			return nil, err
		}
		if done {
			return &protocol.QueueURL{QueueURL: caller.queueURL(in.QueueName)}, nil
		}
	}
	return nil, fault.Cause{Reason: fault.Contention, Detail: "the queue keeps being created and deleted"}
}

func checkNewName(in *protocol.CreateQueue) error {
	switch {
	case in.QueueName == "":
		return errNoQueueName
	case !validName(in.QueueName):
		return protocol.InvalidParameterValue.Errorf("a queue name has 1 to %d letters, digits, hyphens and "+
			"underscores, including the suffix .fifo of a FIFO queue", maxNameBytes)
	case isFIFO(in.QueueName) != strings.EqualFold(in.Attributes["FifoQueue"], "true"):
		return protocol.InvalidParameterValue.Errorf(
			"a FIFO queue needs both a name that ends in .fifo and the attribute FifoQueue with the value true",
		)
	}
	return nil
}

// adoptQueue compares an existing queue with the request, and returns false if there is none. It registers the group,
// which is missing if the queue was made by another protocol or its first CreateQueue was interrupted.
func (s *Service) adoptQueue(ctx context.Context, caller *Caller, in *protocol.CreateQueue) (bool, error) {
	q, err := s.readQueue(ctx, caller, in.QueueName)
	if errors.Is(err, broker.ErrUnknownQueue) {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	current := s.configOf(q)
	wanted := s.configOf(q)
	if err := wanted.apply(in.Attributes); err != nil {
		return false, err
	}

	// Dead-letter queues are compared by name, whatever the region and account in their ARNs.
	current.settings.DeadLetterARN = ""
	wanted.settings.DeadLetterARN = ""

	// An application repeats the values that it created the queue with, even if other options add to them.
	own := current.withoutAddedRules()
	for _, name := range slices.Sorted(maps.Keys(in.Attributes)) {
		show := queueAttributes[name].show
		if show(current) != show(wanted) && show(own) != show(wanted) {
			return false, protocol.QueueNameExists.Errorf("A queue already exists with the same name and a "+
				"different value for attribute %s; use SetQueueAttributes to change it", name)
		}
	}

	// A new group holds retention back, so only those who may receive register it.
	if !caller.access(auth.ReadWrite).Allows(toReceive(q.Name())) {
		return true, nil
	}

	err = s.broker.RegisterSQSGroup(ctx, q.SQSQueue, groupMode(q.Name()))
	if errors.Is(err, broker.ErrUnknownQueue) {
		return false, nil
	}
	return true, err
}

// createNewQueue returns false if another request has created the queue first.
func (s *Service) createNewQueue(ctx context.Context, caller *Caller, in *protocol.CreateQueue) (bool, error) {
	if err := caller.check(auth.ReadWrite, toCreate(in)); err != nil {
		return false, err
	}

	c := s.newConfig(in.QueueName)
	c.settings.Tags = in.Tags
	if err := c.apply(in.Attributes); err != nil {
		return false, err
	}
	if err := c.check(); err != nil {
		return false, err
	}
	if err := s.checkRedriveTarget(ctx, caller, c); err != nil {
		return false, err
	}

	change, err := c.change("")
	if err != nil {
		return false, err
	}
	return s.broker.CreateSQSQueue(ctx, caller.Tenant, in.QueueName, change, groupMode(in.QueueName))
}

func (s *Service) getQueueURL(ctx context.Context, caller *Caller, in *protocol.GetQueueURL,
) (*protocol.QueueURL, error) {
	if in.QueueName == "" {
		return nil, errNoQueueName
	}
	if !validName(in.QueueName) {
		return nil, errNoQueue
	}

	if _, err := s.readQueue(ctx, caller, in.QueueName); err != nil {
		return nil, err
	}
	return &protocol.QueueURL{QueueURL: caller.queueURL(in.QueueName)}, nil
}

func (s *Service) setQueueAttributes(ctx context.Context, caller *Caller, in *protocol.SetQueueAttributes,
) (*protocol.Empty, error) {
	q, err := s.readTarget(ctx, caller, in.Target)
	if err != nil {
		return nil, err
	}
	if len(in.Attributes) == 0 {
		return nil, protocol.MissingParameter.Errorf("the request must contain the parameter Attributes")
	}

	// The dead-letter queue is read before the lock is taken, so that the lock's holder needs no second connection.
	if _, named := in.Attributes[redrivePolicyName]; named {
		wanted := s.configOf(q)
		if err := wanted.apply(in.Attributes); err != nil {
			return nil, err
		}
		if err := s.checkRedriveTarget(ctx, caller, wanted); err != nil {
			return nil, err
		}
	}

	return &protocol.Empty{}, s.alterQueue(ctx, caller, q.Name(), func(c *queueConfig) error {
		if err := c.apply(in.Attributes); err != nil {
			return err
		}
		c.settings.ModifiedAt = time.Now().Unix()
		return c.check()
	})
}

func (s *Service) deleteQueue(ctx context.Context, caller *Caller, in *protocol.DeleteQueue) (*protocol.Empty, error) {
	name, err := nameOf(in.Target)
	if err != nil {
		return nil, err
	}

	existed, err := s.broker.DeleteQueue(ctx, caller.Tenant, name)
	if err != nil {
		return nil, err
	}
	if !existed {
		return nil, errNoQueue
	}
	return &protocol.Empty{}, nil
}

func (s *Service) purgeQueue(ctx context.Context, caller *Caller, in *protocol.PurgeQueue,
) (_ *protocol.Empty, err error) {
	q, err := s.readTarget(ctx, caller, in.Target)
	if err != nil {
		return nil, err
	}

	ctx, work := audit.Begin(ctx, audit.Change{Tenant: caller.Tenant, Action: "queue.purge", Queue: q.Name()})
	defer func() { work.End(ctx, err) }()

	// The delays go first: a message that falls due in between is then in the log, where the seek skips it.
	if err := s.Timers.CancelHeld(ctx, q.SQSQueue); err != nil {
		return nil, err
	}
	return &protocol.Empty{}, s.broker.PurgeSQSQueue(ctx, q.SQSQueue, groupMode(q.Name()))
}
