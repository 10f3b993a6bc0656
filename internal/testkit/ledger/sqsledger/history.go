package sqsledger

import (
	"math"
	"time"
)

// never is later than every event.
const never = time.Duration(math.MaxInt64)

// now returns the time since the Unix epoch. It reads the wall clock, as PostgreSQL on the same machine does.
func now() time.Duration { return time.Duration(time.Now().UnixMicro()) * time.Microsecond }

// span has the times before a request and after its response. A request that succeeds takes effect between them.
// One with an unknown outcome may take effect at any time after began, or never.
type span struct{ began, ended time.Duration }

type outcome int

const (
	unknown outcome = iota
	succeeded
	// refused says that the receipt handle was no longer valid.
	refused
)

// history is what the clients of one queue and of its dead-letter queue did and were told.
type history struct {
	fifo bool
	// messages are in the order of their first send.
	messages []*message
}

// message is identified by its body.
type message struct {
	body  string
	group string
	delay time.Duration
	// sent is a time before the first attempt to send it.
	sent time.Duration
	// ids has the ID from each send that succeeded.
	ids []string
	// deliveries are from the queue, and deadDeliveries from the dead-letter queue.
	deliveries, deadDeliveries []*delivery
}

// delivery is one message in the response to a receive, and what its consumer then did.
type delivery struct {
	span
	// response identifies the receive, and position is the index among its messages.
	response, position int
	id, group          string
	visibility         time.Duration
	count              int
	firstReceived      time.Duration
	// changes were made one after the other. The deletes followed, each a retry of the one before.
	changes, deletes []call
}

// call is a visibility change or a delete.
type call struct {
	span
	outcome    outcome
	visibility time.Duration
}

// earliestExpiry returns the time before which the delivery's visibility timeout cannot have ended.
func (d *delivery) earliestExpiry() time.Duration {
	confirmed := d.began + d.visibility
	possible := never
	for _, change := range d.changes {
		// After the timeout, a change in a standard queue also succeeds if the message has been received again.
		if change.outcome == succeeded && change.ended < confirmed {
			confirmed = change.began + change.visibility
		} else {
			possible = min(possible, change.began+change.visibility)
		}
	}
	return min(confirmed, possible)
}

// earliestDelete returns the time before which the consumer cannot have deleted the message.
func (d *delivery) earliestDelete() time.Duration {
	if len(d.deletes) == 0 {
		return never
	}
	return d.deletes[0].began
}

// deleteConfirmed returns when the consumer was told that its delete had succeeded.
func (d *delivery) deleteConfirmed() time.Duration {
	for _, call := range d.deletes {
		if call.outcome == succeeded {
			return call.ended
		}
	}
	return never
}

// certainlyDeleted reports whether a delete succeeded while the receipt handle was current. With an older handle, a
// delete can succeed without effect.
func (d *delivery) certainlyDeleted() bool { return d.deleteConfirmed() < d.earliestExpiry() }

// lastDelivery returns the delivery with the highest receive count, or nil.
func lastDelivery(deliveries []*delivery) *delivery {
	var last *delivery
	for _, d := range deliveries {
		if last == nil || d.count > last.count {
			last = d
		}
	}
	return last
}

// lost reports whether the message was accepted, but neither deleted by its last consumer nor dead-lettered.
func (m *message) lost() bool {
	if len(m.ids) == 0 || len(m.deadDeliveries) > 0 {
		return false
	}
	last := lastDelivery(m.deliveries)
	return last == nil || last.deleteConfirmed() == never
}
