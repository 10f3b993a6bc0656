package health

import (
	"time"

	"waggle/internal/lib/readable"
)

// defaultTenant owns the queues of requests that name no tenant. Findings do not mention it.
const defaultTenant = "00000000-0000-0000-0000-000000000001"

// OfTenant returns the words that follow a queue's name: nothing for the default tenant or an empty ID.
func OfTenant(id string) string {
	if id == "" || id == defaultTenant {
		return ""
	}
	return " of tenant " + id
}

// asTenant completes a remedy whose commands would otherwise act on the default tenant's queue of the same name.
func asTenant(remedy, id string) string {
	if OfTenant(id) == "" {
		return remedy
	}
	return remedy + " Run the commands with --tenant " + id + ", or with that tenant's token."
}

// Group names a consumer group of a queue.
type Group struct {
	Tenant, Queue, Name string
}

// String names the group as findings do.
func (g Group) String() string {
	return "group " + g.Name + " of queue " + g.Queue + OfTenant(g.Tenant)
}

// Lag is how far a group is behind.
type Lag struct {
	Group Group
	// Messages counts the unfinished messages, and Seconds is the longest wait of those that are due.
	Messages int64
	Seconds  float64
}

// Check returns a finding if a message has waited for the limit or longer, and otherwise nil.
func (l Lag) Check(limit time.Duration) *Finding {
	waited := time.Duration(l.Seconds * float64(time.Second)).Round(time.Second)
	if l.Messages == 0 || l.Seconds < limit.Seconds() {
		return nil
	}
	return finding("group-behind", asTenant(LagRemedy, l.Group.Tenant),
		"%s has %s to consume; the oldest has waited %v",
		l.Group, Counted(l.Messages, "message"), readable.Duration(waited))
}

// DeadLetters returns a finding if there are any, and otherwise nil. A nil group stands for all groups.
func DeadLetters(group *Group, count int64) *Finding {
	if count == 0 {
		return nil
	}

	letters := Counted(count, "dead letter")
	if group == nil {
		return finding("dead-letters", DeadLettersRemedy, "%s to replay or delete", letters)
	}
	remedy := asTenant(DeadLettersRemedy, group.Tenant)
	return finding("dead-letters", remedy, "%s has %s to replay or delete", group, letters)
}

// DeadTimers counts the timers that have used up their attempts.
type DeadTimers struct {
	// Tenant and Queue are empty if the count covers all queues.
	Tenant, Queue string
	// Count stops at MaxCount.
	Count, MaxCount int64
}

// Check returns a finding if there are any dead timers, and otherwise nil.
func (d DeadTimers) Check() *Finding {
	if d.Count == 0 {
		return nil
	}

	timers := Counted(d.Count, "timer")
	if d.Count == d.MaxCount {
		timers = "at least " + timers
	}
	if d.Tenant != "" {
		timers += " of queue " + d.Queue + OfTenant(d.Tenant)
	}
	return finding("dead-timers", asTenant(DeadTimersRemedy, d.Tenant), "%s could not be fired", timers)
}
