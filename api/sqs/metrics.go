package sqs

import (
	"cmp"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"waggle/api/sqs/protocol"
)

const (
	// unknownAction labels a request that was refused before decoding, or whose action is not served.
	unknownAction = "unknown"
	// resultOK and resultDisconnected are the results that are not the name of an error.
	resultOK           = "ok"
	resultDisconnected = "disconnected"

	// logEvery is the least time between two log entries of one kind.
	logEvery = 10 * time.Second
	// maxLogText bounds text that may quote a client, in bytes.
	maxLogText = 300
)

// metrics describe connections and requests. No label value comes from a client.
type metrics struct {
	requests           *prometheus.CounterVec
	durations          *prometheus.HistogramVec
	refusedConnections prometheus.Counter
	collectors         []prometheus.Collector
}

func (s *Server) newMetrics() *metrics {
	m := &metrics{}
	m.requests = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "waggle_sqs_requests_total",
		Help: "SQS requests by action and result.",
	}, []string{"action", "result"})
	m.durations = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "waggle_sqs_request_duration_seconds",
		Help:    "Time from the arrival of an SQS request to its response, including long polls.",
		Buckets: []float64{0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10, 25},
	}, []string{"action"})
	m.refusedConnections = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "waggle_sqs_connections_refused_total",
		Help: "SQS connections that were closed because too many were open.",
	})
	connections := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "waggle_sqs_connections",
		Help: "Open SQS connections.",
	}, func() float64 { return float64(s.connections.Load()) })
	memory := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "waggle_sqs_request_memory_bytes",
		Help: "Shared memory that large SQS requests and responses hold.",
	}, func() float64 { return float64(s.budget.Used() + s.responseBudget.Used()) })
	m.collectors = []prometheus.Collector{m.requests, m.durations, m.refusedConnections, connections, memory}

	for _, action := range protocol.Actions() {
		m.requests.WithLabelValues(action, resultOK)
	}
	m.durations.WithLabelValues(unknownAction)
	return m
}

func (m *metrics) observe(action, result string, took time.Duration) {
	action = cmp.Or(action, unknownAction)
	m.requests.WithLabelValues(action, result).Inc()
	m.durations.WithLabelValues(action).Observe(took.Seconds())
}

func (s *Server) logConnection(cause string) {
	s.connectionLog.Do(func() {
		cause = strings.ToValidUTF8(cause[:min(len(cause), maxLogText)], "?")
		s.config.Env.Logger.Warn("SQS connection failed", zap.String("code", "WG0941"), zap.String("cause", cause))
	})
}

// httpLog receives what net/http logs: failed accepts and TLS handshakes.
type httpLog struct{ server *Server }

func (l httpLog) Write(line []byte) (int, error) {
	l.server.logConnection(strings.TrimSpace(string(line)))
	return len(line), nil
}
