package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"waggle/internal/lib/logbuffer"
)

func newDroppedLogLines() prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "waggle_log_lines_dropped_total",
		Help: "Log lines dropped because their reader had stalled or gone.",
	}, func() float64 { return float64(logbuffer.Dropped()) })
}
