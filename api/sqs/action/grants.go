package action

import (
	"waggle/api/auth"
	"waggle/api/sqs/protocol"
	"waggle/broker"
	"waggle/internal/domain/grant"
)

// resource is what an action checks against grants.
type resource struct {
	// target or else name identifies the queue.
	target *protocol.Target
	name   string
	// need returns the grant for that queue. It is nil for a list, which the action filters.
	need func(queue string) grant.Need
}

func toReceive(queue string) grant.Need { return grant.ToConsume(queue, broker.SQSGroup) }

// resourceOf declares the resource of each action. An action that is missing here is closed to grants. A receipt handle
// needs no check of its own, because it works only with the URL of its queue.
func resourceOf(input any) (r resource, declared bool) {
	switch in := input.(type) {
	case *protocol.SendMessage:
		return resource{target: &in.Target, need: grant.ToProduce}, true
	case *protocol.SendMessageBatch:
		return resource{target: &in.Target, need: grant.ToProduce}, true

	case *protocol.ReceiveMessage:
		return resource{target: &in.Target, need: toReceive}, true
	case *protocol.DeleteMessage:
		return resource{target: &in.Target, need: toReceive}, true
	case *protocol.DeleteMessageBatch:
		return resource{target: &in.Target, need: toReceive}, true
	case *protocol.ChangeMessageVisibility:
		return resource{target: &in.Target, need: toReceive}, true
	case *protocol.ChangeMessageVisibilityBatch:
		return resource{target: &in.Target, need: toReceive}, true

	// Frameworks call these at startup. CreateQueue needs more if it changes anything.
	case *protocol.ListQueues:
		return resource{}, true
	case *protocol.CreateQueue:
		return resource{name: in.QueueName, need: grant.ToSee}, true
	case *protocol.GetQueueURL:
		return resource{name: in.QueueName, need: grant.ToSee}, true
	case *protocol.GetQueueAttributes:
		return resource{target: &in.Target, need: grant.ToSee}, true

	case *protocol.ListQueueTags:
		return resource{target: &in.Target, need: grant.ToInspect}, true
	case *protocol.ListDeadLetterSourceQueues:
		return resource{target: &in.Target, need: grant.ToInspect}, true

	case *protocol.SetQueueAttributes:
		return resource{target: &in.Target, need: grant.ToManage}, true
	case *protocol.TagQueue:
		return resource{target: &in.Target, need: grant.ToManage}, true
	case *protocol.UntagQueue:
		return resource{target: &in.Target, need: grant.ToManage}, true
	case *protocol.PurgeQueue:
		return resource{target: &in.Target, need: grant.ToManage}, true
	case *protocol.DeleteQueue:
		return resource{target: &in.Target, need: grant.ToManage}, true

	default:
		return resource{}, false
	}
}

// authorize reads no queue, so a refusal does not tell whether one exists.
func (c *Caller) authorize(input any) error {
	if c.Roles == 0 && c.Grants.Empty() {
		return protocol.AccessDenied.Errorf("these credentials have no role and no grants")
	}
	level := levelOf(input)
	if !c.access(level).Restricted() {
		return nil
	}

	r, declared := resourceOf(input)
	if !declared || c.Grants.Empty() {
		return protocol.AccessDenied.Errorf("this action needs credentials with the role %s", level)
	}
	if r.need == nil {
		return nil
	}

	if r.target != nil {
		var err error
		r.name, err = nameOf(*r.target)
		if err != nil {
			return err
		}
	}
	return c.check(level, r.need(r.name))
}

// access returns everything if the caller has a role of the level, and otherwise its grants.
func (c *Caller) access(level auth.Level) grant.Set {
	if c.Roles != 0 && c.Roles.May(level) {
		return grant.All()
	}
	return c.Grants
}

// check requires a role of the level, or a grant that meets the need.
func (c *Caller) check(level auth.Level, need grant.Need) error {
	if c.access(level).Allows(need) {
		return nil
	}
	return protocol.AccessDenied.Errorf("these credentials lack the grant %.100q", need)
}

// toCreate returns what a new queue needs. As over HTTP, a producer may create one that has the defaults.
func toCreate(in *protocol.CreateQueue) grant.Need {
	chosen := len(in.Attributes) + len(in.Tags)
	if _, named := in.Attributes["FifoQueue"]; named {
		chosen-- // it only repeats what the name says
	}

	if chosen > 0 {
		return grant.ToManage(in.QueueName)
	}
	return grant.ToProduce(in.QueueName)
}
