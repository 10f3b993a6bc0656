package outcomes

import (
	"github.com/prometheus/client_golang/prometheus"

	"waggle/broker/internal/delivery"
	"waggle/broker/internal/process"
)

// Counters is safe for concurrent use.
type Counters struct {
	deadLetters, retryDelays, isolated, filtered, cancelled, recorded, poisoned prometheus.Counter
}

// New registers the metrics.
func New(factory process.Metrics) *Counters {
	return &Counters{
		deadLetters: factory.Counter("dead_letters_total", "Messages dead-lettered."),
		retryDelays: factory.Counter("retry_delays_total", "Acks that withheld a partition for a retry delay."),
		isolated: factory.Counter("isolated_deliveries_total",
			"Messages redelivered alone after a lease expired."),
		filtered: factory.Counter("filtered_messages_total",
			"Messages completed by a group's topics or filter."),
		cancelled: factory.Counter("cancelled_messages_total",
			"Messages that a group has settled by a cancellation."),
		recorded: factory.Counter("recorded_attempts_total", "Attempts added to the history of a group."),
		poisoned: factory.Counter("poison_messages_total", "Messages dead-lettered at the delivery limit."),
	}
}

// Add counts messages of one queue. It ignores Failed.
func (c *Counters) Add(queue *process.Activity, counts delivery.Counts) {
	c.deadLetters.Add(float64(counts.DeadLetters))
	c.poisoned.Add(float64(counts.Poisoned))
	c.filtered.Add(float64(counts.Filtered))
	c.cancelled.Add(float64(counts.Cancelled))
	c.recorded.Add(float64(counts.Recorded))
	c.isolated.Add(float64(counts.Isolated))
	c.retryDelays.Add(float64(counts.Delayed))
	queue.CountDeadLetters(counts.DeadLetters)
}
