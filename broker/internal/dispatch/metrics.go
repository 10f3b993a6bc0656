package dispatch

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"waggle/broker/internal/delivery"
	"waggle/broker/internal/process"
)

type metrics struct {
	deadLetters  prometheus.Counter
	retryDelays  prometheus.Counter
	isolated     prometheus.Counter
	filtered     prometheus.Counter
	cancelled    prometheus.Counter
	recorded     prometheus.Counter
	poisoned     prometheus.Counter
	givenBack    prometheus.Counter
	rechecks     prometheus.Counter
	wakes        process.Counters
	buildSeconds prometheus.Histogram
	pilots       process.Counters
	pilotWidth   prometheus.Histogram
	// fillWaits counts the pops that minPopWaitTime has held, and fillNanos their total wait.
	fillWaits, fillNanos atomic.Int64
}

func newMetrics(factory process.Metrics) *metrics {
	return &metrics{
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
		givenBack: factory.Counter("leases_given_back_total",
			"Leases released because the client disconnected before the response started."),
		rechecks: factory.Counter("rechecks_total", "Database polls for waiting and empty pops."),
		wakes: factory.Counters("wakes_total",
			"Notifications from peer brokers that matched a local ready set.", "scope", "queue", "partition"),
		buildSeconds: factory.Seconds("ready_set_build_seconds", "Time to load a ready set from the database."),
		pilots: factory.Counters("autopilot_choices_total",
			"Autopilot decisions, applied (on) or only recorded (shadow).", "mode", "on", "shadow"),
		pilotWidth: factory.Histogram("autopilot_partitions",
			"Partitions that the autopilot chose for a claim.", prometheus.ExponentialBuckets(1, 2, 7)),
	}
}

// Count adds what became of a queue's messages to the metrics that all delivery modes share. It ignores Failed.
func (d *Dispatcher) Count(of *process.Activity, counts delivery.Counts) {
	d.metrics.deadLetters.Add(float64(counts.DeadLetters))
	d.metrics.poisoned.Add(float64(counts.Poisoned))
	d.metrics.filtered.Add(float64(counts.Filtered))
	d.metrics.cancelled.Add(float64(counts.Cancelled))
	d.metrics.recorded.Add(float64(counts.Recorded))
	d.metrics.isolated.Add(float64(counts.Isolated))
	d.metrics.retryDelays.Add(float64(counts.Delayed))
	of.CountDeadLetters(counts.DeadLetters)
}

// FillWaits returns how many pops minPopWaitTime has held, and for how long in total.
func (d *Dispatcher) FillWaits() (int64, time.Duration) {
	return d.metrics.fillWaits.Load(), time.Duration(d.metrics.fillNanos.Load())
}
