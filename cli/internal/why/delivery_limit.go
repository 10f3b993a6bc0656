package why

import (
	"cmp"
	"fmt"

	"waggle/client"
)

// suspectDeliveries is how many deliveries must have ended without a failed ack. Any restart of a worker causes one.
const suspectDeliveries = 2

// unlimitedDeliveries points out a message that may be crashing its workers, if nothing will end that.
func (f *Facts) unlimitedDeliveries() []Reason {
	m := f.mostRedelivered()
	if f.option("deliveryLimit") > 0 || f.isDestination() || unfailed(m) < suspectDeliveries {
		return nil
	}

	r := Reason{
		Name: "no_delivery_limit", Partition: m.Partition,
		Text: fmt.Sprintf("%d deliveries of the message at %s ended without completing or failing it. "+
			"It may be crashing its worker, or outlasting its lease.", unfailed(m), nameOf(m)),
		Remedy: "retryLimit counts only failed acks, so this repeats indefinitely. `" +
			f.queueCommand("queue configure", "deliveryLimit=5") +
			"` dead-letters a message whose leases keep expiring.",
	}
	if f.delivery.Group == sqsGroup {
		r.Remedy = "For SQS clients, this repeats until retention unless the queue has a RedrivePolicy."
	}
	return []Reason{r}
}

// mostRedelivered returns nil if there is no such message. With partition delivery, it is the next of its partition.
func (f *Facts) mostRedelivered() (most *client.OpenMessage) {
	d := f.delivery
	switch {
	case d.Open != nil && d.Message != nil:
		return cmp.Or(d.Message.Blocker, d.Message.Open)
	case d.Open != nil:
		return d.Open.Redelivered
	}

	for i := range d.Partitions {
		p := &d.Partitions[i]
		m := &client.OpenMessage{Partition: p.Partition, Offset: p.Next, Attempt: p.Deliveries, Failures: p.Retries}
		if p.Lease != nil {
			m.State = client.OpenLeased
		}
		if p.Next < p.End && p.RetryAt == nil && unfailed(m) > unfailed(most) {
			most = m
		}
	}
	return most
}

// unfailed counts the deliveries that ended without a failed ack, unless a consumer has asked for a delay.
func unfailed(m *client.OpenMessage) int {
	switch {
	case m == nil, m.State == client.OpenRetryWait:
		return 0
	case m.State == client.OpenLeased:
		return m.Attempt - m.Failures - 1
	}
	return m.Attempt - m.Failures
}
