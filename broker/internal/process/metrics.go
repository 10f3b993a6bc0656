package process

import "github.com/prometheus/client_golang/prometheus"

const metricPrefix = "waggle_broker_"

// Metrics registers metrics whose names begin with waggle_broker_. The zero value creates them without registering
// them.
type Metrics struct {
	// Registerer may be nil.
	Registerer prometheus.Registerer
}

// Counters has the counters of one metric by label value. The values are fixed, so no metric grows with the number of
// queues.
type Counters map[string]prometheus.Counter

// Register adds a collector under its own name. It panics if the name is taken.
func (m Metrics) Register(collector prometheus.Collector) {
	if m.Registerer != nil {
		m.Registerer.MustRegister(collector)
	}
}

// Counter registers a counter without labels.
func (m Metrics) Counter(name, help string) prometheus.Counter {
	counter := prometheus.NewCounter(prometheus.CounterOpts{Name: metricPrefix + name, Help: help})
	m.Register(counter)
	return counter
}

// Counters registers a counter for each value of a label.
func (m Metrics) Counters(name, help, label string, values ...string) Counters {
	vector := prometheus.NewCounterVec(prometheus.CounterOpts{Name: metricPrefix + name, Help: help}, []string{label})
	m.Register(vector)

	byValue := make(Counters, len(values))
	for _, value := range values {
		byValue[value] = vector.WithLabelValues(value)
	}
	return byValue
}

// Histogram registers a histogram without labels.
func (m Metrics) Histogram(name, help string, buckets []float64) prometheus.Histogram {
	histogram := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: metricPrefix + name, Help: help, Buckets: buckets,
	})
	m.Register(histogram)
	return histogram
}

// Seconds registers a histogram for durations from 0.5 ms to 16 s.
func (m Metrics) Seconds(name, help string) prometheus.Histogram {
	return m.Histogram(name, help, prometheus.ExponentialBuckets(0.0005, 2, 16))
}

// Gauge registers a gauge that calls value at each scrape.
func (m Metrics) Gauge(name, help string, value func() int) {
	options := prometheus.GaugeOpts{Name: metricPrefix + name, Help: help}
	m.Register(prometheus.NewGaugeFunc(options, func() float64 { return float64(value()) }))
}

// Total registers a counter that calls value at each scrape.
func (m Metrics) Total(name, help string, value func() float64) {
	m.Register(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: metricPrefix + name, Help: help}, value))
}
