package sizelimit

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"waggle/feature"
	"waggle/internal/domain/queuesize"
	"waggle/pg"
)

const (
	// maxSeries bounds the queues that are exported.
	maxSeries = 2000
	// scrapeCache is how long scrapes share one read, and scrapeTimeout how long that read may delay them.
	scrapeCache, scrapeTimeout = 5 * time.Second, time.Second
)

var (
	queueLabels = []string{"tenant", "queue"}
	storedBytes = prometheus.NewDesc("waggle_queue_stored_bytes",
		"Stored size of a queue, with an estimate of row and index overhead.", queueLabels, nil)
	maxBytes = prometheus.NewDesc("waggle_queue_max_bytes",
		"The maxBytes of a queue that has a limit.", []string{"tenant", "queue", "when_full"}, nil)
	unbounded = prometheus.NewDesc("waggle_queue_unbounded",
		"1 for a queue without retention, compaction or a size limit.", queueLabels, nil)
)

// collector exports the counters of the largest queues. It reads nothing while the broker is not scraped.
type collector struct {
	env feature.Env

	mu      sync.Mutex // guards what follows
	readAt  time.Time
	reports []*queuesize.Report
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(descs chan<- *prometheus.Desc) {
	descs <- storedBytes
	descs <- maxBytes
	descs <- unbounded
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(metrics chan<- prometheus.Metric) {
	gauge := func(desc *prometheus.Desc, value int64, labels ...string) {
		metrics <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value), labels...)
	}
	for _, r := range c.current() {
		gauge(storedBytes, r.StoredBytes, r.Tenant, r.Queue)
		if r.Policy.MaxBytes > 0 {
			gauge(maxBytes, r.Policy.MaxBytes, r.Tenant, r.Queue, r.Policy.WhenFull)
		}
		if r.Policy.Unbounded() {
			gauge(unbounded, 1, r.Tenant, r.Queue)
		}
	}
}

// current keeps the last figures through an outage.
func (c *collector) current() []*queuesize.Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.readAt) < scrapeCache {
		return c.reports
	}

	ctx, cancel := context.WithTimeout(pg.FailFast(context.Background()), scrapeTimeout)
	defer cancel()
	reports, err := c.env.DB.QueueSizes(ctx, pg.SizeQuery{Limit: maxSeries})
	c.readAt = time.Now()
	if err != nil {
		c.env.Logger.Debug("queue sizes not read", zap.Error(err))
		return c.reports
	}

	c.reports = reports
	return reports
}
