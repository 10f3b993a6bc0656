package ack

import (
	"github.com/prometheus/client_golang/prometheus"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/process"
)

type metrics struct {
	acks    process.Counters
	skipped prometheus.Counter
}

func newMetrics(factory process.Metrics) *metrics {
	return &metrics{
		acks: factory.Counters("acks_total",
			"Acknowledged messages by result.", "result", "success", "failed"),
		skipped: factory.Counter("conflated_messages_total",
			"Messages that conflating groups skipped in favor of newer ones."),
	}
}

func (m *metrics) acked(results []AckResult) {
	for i := range results {
		if results[i].Success {
			m.acks["success"].Inc()
		} else {
			m.acks["failed"].Inc()
		}
	}
}

// Count adds one request's accepted and refused acks to the metrics and to the queue's activity.
func (svc *Service) Count(q *catalog.Queue, accepted, refused int64) {
	q.Activity.CountAcks(accepted, refused)
	svc.metrics.acks["success"].Add(float64(accepted))
	svc.metrics.acks["failed"].Add(float64(refused))
}
