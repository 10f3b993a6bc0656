package why

import (
	"cmp"
	"fmt"
	"slices"

	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/lib/readable"
)

// heldOpen says what holds the messages of a group with key or message delivery.
func (f *Facts) heldOpen() []Reason {
	open := f.delivery.Open
	if m := f.delivery.Message; m != nil {
		return f.heldMessage(m)
	}

	reasons := append(f.heldByTasks(), f.heldUnread()...)
	heldJobs, _ := f.heldOpenJobs()
	if ready := open.Counts.Ready - f.readyInFullPartitions() - heldJobs; ready > 0 && !f.paused() {
		reasons = f.addReady(reasons, ready)
	}
	if open.Blocker != nil {
		reasons = append(reasons, f.behindKey(open.Counts.BehindKey, open.Blocker))
	}
	if open.NextRetry != nil {
		reasons = append(reasons, f.retryWait(open.Counts.RetryWait, open.NextRetry))
	}
	if open.NextExpiry != nil {
		reasons = append(reasons, f.inFlight(open.Counts.Leased, open.NextExpiry))
	}
	return reasons
}

// heldMessage says what holds one unfinished message.
func (f *Facts) heldMessage(m *client.DeliveryMessage) []Reason {
	switch {
	case m.Open == nil:
		return append(f.heldByTasks(), f.heldUnread()...)
	case m.Open.State == client.OpenLeased:
		return []Reason{f.inFlight(1, m.Open)}
	case m.Open.State == client.OpenRetryWait:
		return []Reason{f.retryWait(1, m.Open)}
	case m.Blocker != nil:
		reasons := []Reason{f.behindKey(1, m.Blocker)}
		if t := f.heldTask(m.Blocker.Task); t != nil && m.Blocker.State == client.OpenReady {
			reasons = append(reasons, f.taskReason(t))
		}
		return reasons
	case f.heldTask(m.Open.Task) != nil:
		return f.heldByTasks()
	case f.paused():
		return nil
	case f.isFull(&f.delivery.Partitions[0]):
		return f.partitionLimit()
	}
	return f.addReady(nil, 1)
}

// heldUnread says what holds the messages that the group has not read yet.
func (f *Facts) heldUnread() []Reason {
	// These messages wait like those of a partition group without a lease.
	unread := slices.Clone(f.delivery.Partitions)
	for i := range unread {
		p := &unread[i]
		p.Next, p.OldestAt = p.NextUnread+p.Cancelled, p.UnreadAt
	}
	unread = slices.DeleteFunc(unread, func(p client.DeliveryPartition) bool {
		name, _ := f.holdOf(&p)
		if (name == "ready" || name == "no_consumer") && f.waitsForTask(&p) {
			return true
		}
		return name == "ready" && (p.Stopped || f.isFull(&p))
	})
	return slices.Concat(f.openLimit(), f.partitionLimit(), f.holdsOf(unread))
}

// addReady counts open messages that the next pop can take, unless the reasons already say that some are available.
func (f *Facts) addReady(reasons []Reason, count int64) []Reason {
	available := []string{"ready", "no_consumer", "max_in_flight", "rate_limited"}
	if slices.ContainsFunc(reasons, func(r Reason) bool { return slices.Contains(available, r.Name) }) {
		return reasons
	}

	name := "no_consumer"
	if f.hasConsumers() {
		name = "ready"
	}
	h := &hold{messages: count, worst: &f.delivery.Partitions[0]}
	for i := range f.delivery.Partitions {
		if p := &f.delivery.Partitions[i]; p.Pending > unreadIn(p) && !f.isFull(p) {
			h.partitions++
		}
	}
	return append(reasons, f.throttle(f.describe(name, h)))
}

func (f *Facts) behindKey(count int64, blocker *client.OpenMessage) Reason {
	r := Reason{
		Name: "behind_key", Messages: count, Partition: blocker.Partition,
		Text: fmt.Sprintf("%s waiting for an earlier message of the same key. The message at %s holds up %d with %s, "+
			"and %s.", messagesAre(count), nameOf(blocker), blocker.Blocks, keyOf(blocker), f.stateOf(blocker)),
		Remedy: "A key is delivered in order, and other keys are not delayed.",
	}
	if blocker.Attempt > 1 || blocker.State == client.OpenRetryWait {
		r.Remedy += " To give that message up, run `" + f.messageCommand("dead-letter", blocker) + "`."
	}
	return r
}

func (f *Facts) retryWait(count int64, next *client.OpenMessage) Reason {
	cause := cmp.Or(f.postponedRemedy(next), "The delay comes from retryBackoffMs or the ack's delayMs.")
	return Reason{
		Name: "retry_wait", Messages: count, Partition: next.Partition, Until: next.RetryAt,
		Text: fmt.Sprintf("%s waiting for a retry. %s %s.", messagesAre(count), firstOf(count, next), f.stateOf(next)),
		Remedy: cause + " `" + f.messageCommand("retry", next) +
			"` ends the delay, and `" + f.groupCommand("messages", "--state retry_wait") + "` lists these messages.",
	}
}

func (f *Facts) inFlight(count int64, next *client.OpenMessage) Reason {
	r := Reason{
		Name: "in_flight", Messages: count, Partition: next.Partition, Until: next.LeaseExpiresAt,
		Text: fmt.Sprintf("%s leased. %s %s.", messagesAre(count), firstOf(count, next), f.stateOf(next)),
		Remedy: "A message is delivered again if its lease expires without an ack. `" +
			f.groupCommand("messages", "--state leased") + "` lists these messages.",
	}
	expired := next.Attempt > next.Failures+1
	switch {
	case expired && f.delivery.Group == sqsGroup:
		r.Remedy += " For SQS clients, this repeats until retention unless the queue has a RedrivePolicy."
	case expired && f.option("deliveryLimit") == 0:
		r.Remedy += " An expiry does not count as a retry, so this repeats indefinitely unless deliveryLimit is set."
	}
	return r
}

// stateOf completes a sentence about a message.
func (f *Facts) stateOf(m *client.OpenMessage) string {
	end := show.StateEnd(m)
	until := fmt.Sprintf("%s (in %s)", show.Time(end), readable.Seconds(end.Sub(f.delivery.At)))

	text := "is ready for the next pop"
	switch m.State {
	case client.OpenLeased:
		text = fmt.Sprintf("is leased for attempt %d until %s", m.Attempt, until)
	case client.OpenRetryWait:
		text = fmt.Sprintf("is due for attempt %d at %s", m.Attempt+1, until)
	case client.OpenReady:
		if t := f.heldTask(m.Task); t != nil {
			text = fmt.Sprintf("belongs to task %s, which %s", t.Task, t.cause())
		}
	case client.OpenBehindKey, client.OpenCancelled:
	}
	if m.Cancelling {
		text += ", but has been cancelled"
	}

	if m.LastError != "" {
		text += fmt.Sprintf("; its last error was %q", show.ShortError(m.LastError))
	}
	return text
}

func (f *Facts) messageCommand(name string, m *client.OpenMessage) string {
	return f.groupCommand(name, fmt.Sprintf("--partition=%s --offset %d", show.ShellWord(m.Partition), m.Offset))
}

// firstOf begins a sentence about the message whose state ends first among count.
func firstOf(count int64, m *client.OpenMessage) string {
	if count == 1 {
		return "The message at " + nameOf(m)
	}
	return "The first, at " + nameOf(m) + ","
}

func nameOf(m *client.OpenMessage) string {
	return fmt.Sprintf("offset %d in partition %s", m.Offset, m.Partition)
}

func keyOf(m *client.OpenMessage) string {
	if m.ID == "" {
		return "a key that this broker cannot read"
	}
	return fmt.Sprintf("key %q", show.Key(m))
}

func messagesAre(n int64) string {
	if n == 1 {
		return "1 message is"
	}
	return show.Messages(n) + " are"
}
