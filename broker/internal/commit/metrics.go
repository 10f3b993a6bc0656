package commit

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"waggle/broker/internal/process"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

type metrics struct {
	flushes      process.Counters
	flushSeconds prometheus.Histogram
	appends      process.Counters
	soloFlushes  prometheus.Counter
	idProbes     prometheus.Counter
	evicted      prometheus.Counter
	pushes       process.Counters
	directBytes  process.Counters
	flushItems   [len(itemKinds)]prometheus.Observer
	batching     *batching
}

func newMetrics(factory process.Metrics) *metrics {
	m := &metrics{
		flushes: factory.Counters("flushes_total",
			"Flushes (group commits) by outcome.", "result", "committed", "repeated", "failed"),
		flushSeconds: factory.Seconds("flush_seconds", "Flush (group commit) latency."),
		appends: factory.Counters("appends_total",
			"Partition appends within flushes by outcome.", "outcome", "appended", "skipped", "gone", "stale", "clash"),
		soloFlushes: factory.Counter("solo_flushes_total",
			"Appends that waited in a separate flush for a partition locked by another broker."),
		idProbes: factory.Counter("id_probes_total", "Transaction IDs looked up in the database."),
		evicted: factory.Counter("dedup_windows_evicted_total",
			"Active partitions evicted from the deduplication cache to free memory."),
		pushes: factory.Counters("push_messages_total",
			"Pushed messages by status.", "status", "queued", "duplicate", "failed"),
		directBytes: factory.Counters("direct_bytes_total",
			"Bytes pushed to direct queues, by where they were written.", "place", "object", "database"),
		batching: newBatching(factory),
	}

	items := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "waggle_broker_flush_items", Help: "Flush size by kind of item.",
		Buckets: prometheus.ExponentialBuckets(1, 4, 9),
	}, []string{"kind"})
	factory.Register(items)
	for i, kind := range itemKinds {
		m.flushItems[i] = items.WithLabelValues(kind)
	}
	return m
}

// itemKinds are what a flush carries.
var itemKinds = [...]string{"partitions", "records", "claims", "acks"}

func (m *metrics) flushing(f *flight) {
	carried := f.carried()
	for i, n := range [len(itemKinds)]int{len(f.parts), carried[0], carried[1], carried[2]} {
		if n > 0 {
			m.flushItems[i].Observe(float64(n))
		}
	}
	m.batching.inFlight.Add(1)
}

func (m *metrics) flushed(f *flight, took time.Duration, err error) {
	m.flushSeconds.Observe(took.Seconds())
	m.batching.flushed(f.carried(), took)
	switch {
	case err == nil:
		m.flushes["committed"].Inc()
	case f.repeats(err):
		m.flushes["repeated"].Inc()
	default:
		m.flushes["failed"].Inc()
	}
}

var outcomeNames = [...]string{
	pg.Appended: "appended", pg.Skipped: "skipped", pg.Gone: "gone", pg.Stale: "stale", pg.Clash: "clash",
}

func (m *metrics) appended(outcome pg.AppendOutcome) {
	m.appends[outcomeNames[outcome]].Inc()
}

func (m *metrics) stored(p *part) {
	if !isDirect(p.queue) {
		return
	}
	for i, records := range p.builders {
		place := "database"
		if p.upload != nil && objectref.Is(p.bodies[i]) {
			place = "object"
		}
		m.directBytes[place].Add(float64(records.Size()))
	}
}

func (m *metrics) pushed(results []PushResult) {
	for len(results) > 0 { // runs, because nearly always all are queued
		n := 1
		for n < len(results) && results[n].Status == results[0].Status {
			n++
		}
		m.pushes[string(results[0].Status)].Add(float64(n))
		results = results[n:]
	}
}

// CountResults adds the results of pushes that did not go through Push to the metrics.
func (svc *Service) CountResults(results []PushResult) { svc.metrics.pushed(results) }

// CountRecords is CountResults for records that have no results of their own.
func (svc *Service) CountRecords(status PushStatus, records int) {
	svc.metrics.pushes[string(status)].Add(float64(records))
}
