package dispatch

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"waggle/broker/internal/process"
)

type metrics struct {
	wakes       process.Counters
	loadSeconds prometheus.Histogram
	pilots      process.Counters
	pilotWidth  prometheus.Histogram
	// fillWaits counts the pops that minPopWaitTime has held, and fillNanos their total wait.
	fillWaits, fillNanos atomic.Int64
}

func newMetrics(factory process.Metrics) *metrics {
	return &metrics{
		wakes: factory.Counters("wakes_total",
			"Notifications from peer brokers that matched a local ready set.", "scope", "queue", "partition"),
		loadSeconds: factory.Seconds("ready_set_build_seconds", "Time to load a ready set from the database."),
		pilots: factory.Counters("autopilot_choices_total",
			"Autopilot decisions, applied (on) or only recorded (shadow).", "mode", "on", "shadow"),
		pilotWidth: factory.Histogram("autopilot_partitions",
			"Partitions that the autopilot chose for a claim.", prometheus.ExponentialBuckets(1, 2, 7)),
	}
}
