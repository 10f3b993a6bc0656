package kafka

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/time/rate"

	"waggle/api/auth"
)

// listenerMetrics describe connections and requests. No label value comes from a client.
type listenerMetrics struct {
	closes       *prometheus.CounterVec
	authFailures *prometheus.CounterVec
	received     prometheus.Counter
	sent         prometheus.Counter
	apis         map[kmsg.Key]*apiMetrics
	collectors   []prometheus.Collector
}

// apiMetrics are the series of one request type.
type apiMetrics struct {
	duration prometheus.Observer
	// errors takes the name of the error code.
	errors *prometheus.CounterVec
}

func (s *Server) newListenerMetrics() *listenerMetrics {
	m := &listenerMetrics{apis: map[kmsg.Key]*apiMetrics{}}
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		vector := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
		m.collectors = append(m.collectors, vector)
		return vector
	}
	gauge := func(name, help string, value func() float64) {
		options := prometheus.GaugeOpts{Name: name, Help: help}
		m.collectors = append(m.collectors, prometheus.NewGaugeFunc(options, value))
	}

	gauge("waggle_kafka_connections", "Open Kafka connections.", func() float64 { return float64(s.open.Load()) })
	gauge("waggle_kafka_request_memory_bytes", "Shared memory that Kafka requests hold.",
		func() float64 { return float64(s.budget.Used()) })

	transferred := counter("waggle_kafka_bytes_total", "Bytes of Kafka requests and responses.", "direction")
	m.received = transferred.WithLabelValues("received")
	m.sent = transferred.WithLabelValues("sent")

	m.closes = counter("waggle_kafka_connections_closed_total", "Kafka connections that have ended.", "reason")
	for _, reason := range closeReasons {
		m.closes.WithLabelValues(string(reason))
	}
	m.authFailures = counter("waggle_kafka_authentication_failures_total", "Refused Kafka credentials.", "reason")
	for _, reason := range slices.Concat(saslReasons, auth.Reasons()) {
		m.authFailures.WithLabelValues(reason)
	}

	codes := counter("waggle_kafka_errors_total", "Error codes in Kafka responses.", "api", "error")
	codes.WithLabelValues(kmsg.ApiVersions.Name(), kerr.UnsupportedVersion.Message)
	durations := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "waggle_kafka_request_duration_seconds",
		Help:    "Time from the arrival of a Kafka request to its response, including long polls.",
		Buckets: []float64{0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10},
	}, []string{"api"})
	m.collectors = append(m.collectors, durations)
	for _, a := range s.apis {
		m.apis[a.key] = &apiMetrics{
			duration: durations.WithLabelValues(a.key.Name()),
			errors:   codes.MustCurryWith(prometheus.Labels{"api": a.key.Name()}),
		}
	}
	return m
}

// countErrors counts the error codes of a response and of its topics, partitions and groups.
func (m *apiMetrics) countErrors(response kmsg.Response) {
	// The frequent responses avoid reflection.
	switch response := response.(type) {
	case *kmsg.ProduceResponse:
		for _, topic := range response.Topics {
			for i := range topic.Partitions {
				m.countError(topic.Partitions[i].ErrorCode)
			}
		}
	case *kmsg.FetchResponse:
		m.countError(response.ErrorCode)
		for _, topic := range response.Topics {
			for i := range topic.Partitions {
				m.countError(topic.Partitions[i].ErrorCode)
			}
		}
	case *kmsg.MetadataResponse:
		for i := range response.Topics {
			m.countError(response.Topics[i].ErrorCode)
		}
	default:
		m.countNested(reflect.ValueOf(response).Elem())
	}
}

func (m *apiMetrics) countNested(value reflect.Value) {
	for i := range value.NumField() {
		field := value.Field(i)
		switch {
		case field.Kind() == reflect.Int16 && field.Int() != 0 && value.Type().Field(i).Name == "ErrorCode":
			m.countError(int16(field.Int()))
		case field.Kind() == reflect.Slice && field.Type().Elem().Kind() == reflect.Struct:
			for j := range field.Len() {
				m.countNested(field.Index(j))
			}
		}
	}
}

func (m *apiMetrics) countError(code int16) {
	if code != 0 {
		m.errors.WithLabelValues(kerr.TypedErrorForCode(code).Message).Inc()
	}
}

const (
	// logEvery is the least time between two log entries of one kind. Metrics count every event.
	logEvery = 10 * time.Second
	// maxLogText bounds text that may quote a client, in bytes.
	maxLogText = 300
)

// listenerLogs limit the rate of the log entries that clients can cause.
type listenerLogs struct {
	closes         map[closeReason]*rate.Sometimes
	refusals       *recentRefusals
	authentication *rate.Sometimes
	grants         *rate.Sometimes
	capped         *rate.Sometimes
	panics         *rate.Sometimes
	accepts        *rate.Sometimes
}

func newListenerLogs() listenerLogs {
	logs := listenerLogs{
		closes:         map[closeReason]*rate.Sometimes{},
		refusals:       &recentRefusals{},
		authentication: &rate.Sometimes{Interval: logEvery},
		grants:         &rate.Sometimes{Interval: logEvery},
		capped:         &rate.Sometimes{Interval: logEvery},
		panics:         &rate.Sometimes{Interval: logEvery},
		accepts:        &rate.Sometimes{Interval: logEvery},
	}
	for _, reason := range closeReasons {
		logs.closes[reason] = &rate.Sometimes{Interval: logEvery}
	}
	return logs
}

// logText shortens text for a log field. The encoder escapes control characters.
func logText(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), maxLogText)], "?")
}
