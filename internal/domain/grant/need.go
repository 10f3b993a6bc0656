package grant

import (
	"cmp"
	"strings"
)

// Need is the permission that an operation requires. The zero value is met only by All.
type Need struct {
	// named is the action that a refusal suggests.
	named Action
	// enough holds the actions of which one must be granted for the name.
	enough Action
	// inherited holds the actions that are enough if the name is a retry queue and they are granted for its parent.
	inherited Action
	name      string
	// group is empty if any group will do.
	group string
}

// ToProduce is needed to push to a queue, and to use one's own timers for it.
func ToProduce(queue string) Need {
	return Need{named: Produce, enough: Produce | Manage, inherited: Consume | Manage, name: queue}
}

// ToConsume is needed to act as a member of a group. An empty group is the default group.
func ToConsume(queue, group string) Need {
	need := Need{named: Consume, enough: Consume | Manage, inherited: Consume | Manage, name: queue}
	need.group = cmp.Or(group, DefaultGroup)
	return need
}

// ToFetch is needed to read a queue by offset, which changes no group.
func ToFetch(queue string) Need {
	const readers = Consume | Inspect | Manage
	return Need{named: Consume, enough: readers, inherited: readers, name: queue}
}

// ToInspect is needed to read a queue's messages, dead letters, jobs, options and statistics.
func ToInspect(queue string) Need {
	return Need{named: Inspect, enough: Inspect | Manage, inherited: Inspect | Manage, name: queue}
}

// ToInspectGroup is needed to read a group's settings and position. Its members may do that too.
func ToInspectGroup(queue, group string) Need {
	need := ToFetch(queue)
	need.named = Inspect
	need.group = cmp.Or(group, DefaultGroup)
	return need
}

// ToManage is needed for administrative changes to a queue and its groups.
func ToManage(queue string) Need {
	return Need{named: Manage, enough: Manage, inherited: Manage, name: queue}
}

// ToConfigure is needed to set a queue's options. A group's members may set those of its retry queue.
func ToConfigure(queue string) Need {
	return Need{named: Manage, enough: Manage, inherited: Consume | Manage, name: queue}
}

// ToSee is needed to learn that a queue exists, and how to address it. Every grant for the queue allows that.
func ToSee(queue string) Need {
	need := ToFetch(queue)
	need.named = Inspect
	need.enough |= Produce
	return need
}

// ToUseKV is needed to read and write a namespace of the key-value store.
func ToUseKV(namespace string) Need {
	return Need{named: KV, enough: KV, name: namespace}
}

// String returns a grant that meets the need.
func (n Need) String() string {
	text := n.named.String() + ":" + n.name
	if n.named == Consume && n.group != "" {
		return text + "@" + n.group
	}
	if n.named == Consume && strings.Contains(n.name, "@") {
		return text + "@" + EveryGroup
	}
	return text
}

// MissingError is a refusal.
type MissingError struct {
	// Grant would allow the operation.
	Grant string
}

// Error names the missing grant.
func (e *MissingError) Error() string { return "the credential lacks the grant " + e.Grant }
