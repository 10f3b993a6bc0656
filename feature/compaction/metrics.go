package compaction

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	indexed, removed, freed, behind prometheus.Counter
}

func newMetrics(registerer prometheus.Registerer) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return promauto.With(registerer).NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	return &metrics{
		indexed: counter("waggle_compaction_indexed_total", "Messages that compaction has read on this broker."),
		removed: counter("waggle_compaction_removed_total", "Messages that compaction has removed on this broker."),
		freed:   counter("waggle_compaction_freed_bytes_total", "Bytes of segment bodies that compaction has freed."),
		behind: counter("waggle_compaction_reads_refused_total",
			"Latest-value reads that were refused because the key index was behind."),
	}
}

// countRead records the outcome of a latest-value read.
func (m *metrics) countRead(err error) {
	if errors.Is(err, ErrIndexing) {
		m.behind.Inc()
	}
}
