package api

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"waggle/api/auth"
)

// metrics of the HTTP side. Labels take their values from the route table, a fixed set of methods and our own status
// codes: what a client sends never makes a new series.
type metrics struct {
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	inFlight prometheus.Gauge
	refused  *prometheus.CounterVec

	mu     sync.RWMutex // guards series
	series map[answered]series
}

// answered is what a request is counted by; series are its counter and the time of its route, found once for all requests that
// are like it.
type (
	answered struct {
		pattern, method string
		status          int
	}
	series struct {
		requests prometheus.Counter
		seconds  prometheus.Observer
	}
)

func newMetrics(registerer prometheus.Registerer) (*metrics, error) {
	m := &metrics{
		series: map[answered]series{},
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "waggle_http_requests_total",
			Help: "HTTP requests by route pattern, method and status. Status 499 means the client disconnected before the response.",
		}, []string{"route", "method", "code"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "waggle_http_request_duration_seconds",
			Help:    "Time from receiving the request headers to the end of the response, by route pattern. Includes long-poll waits.",
			Buckets: []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60},
		}, []string{"route"}),
		inFlight: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "waggle_http_requests_in_flight",
			Help: "HTTP requests in progress, including waiting long polls.",
		}),
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "waggle_http_refused_total",
			Help: "Requests rejected by authentication or authorization, by reason.",
		}, []string{"reason"}),
	}
	for _, reason := range slices.Concat(auth.Reasons(), forbiddenReasons) {
		m.refused.WithLabelValues(reason)
	}
	return m, errors.Join(registerer.Register(m.requests), registerer.Register(m.seconds), registerer.Register(m.inFlight),
		registerer.Register(m.refused))
}

func (m *metrics) observe(pattern, method string, status int, took time.Duration) {
	switch method {
	case http.MethodGet, http.MethodPost, http.MethodDelete, http.MethodHead, http.MethodPut, http.MethodOptions:
	default:
		method = "other"
	}
	of := m.seriesOf(answered{pattern, method, status})
	of.requests.Inc()
	of.seconds.Observe(took.Seconds())
}

func (m *metrics) seriesOf(key answered) series {
	m.mu.RLock()
	found, ok := m.series[key]
	m.mu.RUnlock()
	if ok {
		return found
	}
	made := series{
		requests: m.requests.WithLabelValues(key.pattern, key.method, strconv.Itoa(key.status)),
		seconds:  m.seconds.WithLabelValues(key.pattern),
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.series[key] = made
	return made
}
