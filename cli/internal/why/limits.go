package why

import (
	"cmp"
	"fmt"

	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/domain/health"
)

func unreadIn(p *client.DeliveryPartition) int64 { return max(p.End-p.NextUnread-p.Cancelled, 0) }

// holdWhere sums up the partitions in which held counts any messages.
func (f *Facts) holdWhere(held func(*client.DeliveryPartition) int64) (h hold) {
	for i := range f.delivery.Partitions {
		p := &f.delivery.Partitions[i]
		if messages := held(p); messages > 0 {
			h.worst = cmp.Or(h.worst, p)
			h.partitions++
			h.messages += messages
		}
	}
	return h
}

func (h hold) place() string {
	if h.partitions == 1 {
		return "partition " + h.worst.Partition
	}
	return fmt.Sprintf("partition %s and %d more", h.worst.Partition, h.partitions-1)
}

// openLimit explains the partitions that maxOpen has stopped, if there are any.
func (f *Facts) openLimit() []Reason {
	h := f.holdWhere(func(p *client.DeliveryPartition) int64 {
		if !p.Stopped || f.isSkipped(p) {
			return 0
		}
		return unreadIn(p)
	})
	if h.worst == nil {
		return nil
	}

	open := f.delivery.Open
	limit := health.OpenLimit{
		Open: open.Total, Unread: h.messages,
		MaxOpen: max(int64(f.delivery.Settings.MaxOpen), open.Limit), Highest: max(open.HighestLimit, open.Limit),
	}
	cause, remedy := f.causeOfStop(cmp.Or(open.Stop, &client.DeliveryStop{Counts: open.Counts, Blocker: open.Blocker}))
	if open.HighestLimit > 0 {
		remedy += " " + limit.Raise(func(flag string) string { return f.groupCommand("configure", flag) })
	}

	return []Reason{{
		Name: "open_limit", Messages: h.messages, Partition: h.worst.Partition,
		Text: fmt.Sprintf("%s has stopped reading %s, where %s not read yet. It has %s, and %s: "+
			"from %d on, only partitions with few waiting messages are read. The cause is %s.",
			show.Group(f.delivery.Group), h.place(), messagesAre(h.messages),
			health.Counted(open.Total, "open message"), limit.LimitText(), open.ReadAheadLimit, cause),
		Remedy: "Reading resumes as they are settled. " + remedy,
	}}
}

// causeOfStop names the state that most of the partition's open messages are in.
func (f *Facts) causeOfStop(stop *client.DeliveryStop) (cause, remedy string) {
	open, counts := f.delivery.Open, stop.Counts
	heldCause, heldRemedy := f.causeAmongTasks(stop)
	postponed := f.postponedRemedy(open.NextRetry)

	switch most := max(counts.BehindKey, counts.RetryWait, counts.Leased, counts.Ready); {
	case 2*open.InFlight > open.Total:
		return health.Counted(open.InFlight, "leased message"), "Acknowledge them, or pop smaller batches."
	case heldCause != "":
		return heldCause, heldRemedy
	case most == counts.BehindKey && stop.Blocker != nil:
		cause = fmt.Sprintf("%s behind their key, %d of them behind %s",
			show.Messages(most), stop.Blocker.Blocks, keyOf(stop.Blocker))
		return cause, "Fix the message that holds the key, give it up with `" +
			f.messageCommand("dead-letter", stop.Blocker) + "`, or spread the messages over more keys."
	case most == counts.Leased:
		return "messages that wait in other partitions", "`" + f.groupCommand("messages", "") + "` lists them."
	case most == counts.RetryWait && postponed != "":
		return fmt.Sprintf("%d jobs that were postponed", most),
			"The next is at " + nameOf(open.NextRetry) + ". " + postponed
	case most == counts.RetryWait:
		return fmt.Sprintf("%d messages that wait for a retry", most),
			"Fix the consumer's errors, or shorten the delays: they come from retryBackoffMs or the ack's delayMs. " +
				"A new value does not shorten a delay that has begun."
	default:
		return fmt.Sprintf("%d messages that wait for their next delivery", most),
			"Check that consumers are running and send acks."
	}
}

// isFull reports whether the partition has as many leased messages as it may.
func (f *Facts) isFull(p *client.DeliveryPartition) bool {
	limit := int64(f.delivery.Settings.MaxInFlightPerPartition)
	return limit > 0 && p.Processing >= limit
}

func (f *Facts) readyInFullPartitions() (ready int64) {
	for i := range f.delivery.Partitions {
		if p := &f.delivery.Partitions[i]; f.isFull(p) {
			ready += p.Ready
		}
	}
	return ready
}

// partitionLimit explains the messages that wait because of maxInFlightPerPartition, if there are any.
func (f *Facts) partitionLimit() []Reason {
	h := f.holdWhere(func(p *client.DeliveryPartition) int64 {
		if !f.isFull(p) {
			return 0
		}
		return unreadIn(p) + p.Ready
	})
	if h.worst == nil {
		return nil
	}

	return []Reason{{
		Name: "max_in_flight_per_partition", Messages: h.messages, Partition: h.worst.Partition,
		Text: fmt.Sprintf("%s in %s must wait: %s has %s leased, and maxInFlightPerPartition is %d.",
			show.Messages(h.messages), h.place(), h.worst.Partition, show.Messages(h.worst.Processing),
			f.delivery.Settings.MaxInFlightPerPartition),
		Remedy: "Each ack makes room for another message of its partition. `" +
			f.groupCommand("configure", "--max-in-flight-per-partition N") + "` changes the limit, and 0 removes it.",
	}}
}
