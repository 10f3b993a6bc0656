package objectread

import (
	"context"
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"waggle/fault"
)

type metrics struct {
	requests, bytes prometheus.Counter
	failures        *prometheus.CounterVec
}

func newMetrics(registerer prometheus.Registerer, r *Reader) metrics {
	factory := promauto.With(registerer)
	factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "waggle_object_memory_bytes", Help: "Memory of uploads, downloads and read-ahead.",
	}, func() float64 { return float64(r.MemoryUsed()) })

	m := metrics{
		requests: factory.NewCounter(prometheus.CounterOpts{
			Name: "waggle_object_downloads_total", Help: "Read requests to the object store.",
		}),
		bytes: factory.NewCounter(prometheus.CounterOpts{
			Name: "waggle_object_downloaded_bytes_total", Help: "Bytes received from the object store.",
		}),
		failures: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "waggle_object_read_failures_total", Help: "Tiered bodies that could not be read, by reason.",
		}, []string{"reason"}),
	}

	// An alert sees the first failure only if its series exists before.
	m.failures.WithLabelValues(fault.ObjectStoreUnavailable)
	m.failures.WithLabelValues(fault.ObjectDamaged)
	return m
}

func (m *metrics) countFailures(reads []*read) {
	for _, read := range reads {
		if read.err != nil && !errors.Is(read.err, context.Canceled) {
			m.failures.WithLabelValues(read.failure().Cause().Reason).Inc()
		}
	}
}
