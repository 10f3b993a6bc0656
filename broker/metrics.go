package broker

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"waggle/pg"
)

// metrics are the waggle_broker_ families. Label values are fixed: nothing here grows with queues or names, and what is
// counted for each message need not look its labels up.
type metrics struct {
	flushes      counters
	flushItems   [len(itemKinds)]prometheus.Observer
	flushSeconds prometheus.Histogram
	appends      counters
	soloFlushes  prometheus.Counter
	idProbes     prometheus.Counter
	evicted      prometheus.Counter
	pushes       counters
	pops         counters
	popMessages  prometheus.Counter
	skipped      prometheus.Counter
	pilots       counters
	pilotWidth   prometheus.Histogram
	acks         counters
	transactions counters
	deadLetters  prometheus.Counter
	retryDelays  prometheus.Counter
	isolated     prometheus.Counter
	poisoned     prometheus.Counter
	cancelled    prometheus.Counter
	recorded     prometheus.Counter
	filtered     prometheus.Counter
	givenBack    prometheus.Counter
	rechecks     prometheus.Counter
	wakes        counters
	buildSeconds prometheus.Histogram
	batching     *batching
}

// counters are those of a family, by the value of its label.
type counters map[string]prometheus.Counter

// itemKinds are what a flush carries.
var itemKinds = [...]string{"partitions", "records", "claims", "acks"}

func newMetrics(registerer prometheus.Registerer, b *Broker) *metrics {
	if registerer == nil {
		registerer = prometheus.NewRegistry()
	}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: "waggle_broker_" + name, Help: help})
		registerer.MustRegister(c)
		return c
	}
	family := func(name, help, label string, values ...string) counters {
		vector := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "waggle_broker_" + name, Help: help}, []string{label})
		registerer.MustRegister(vector)
		out := make(counters, len(values))
		for _, v := range values {
			out[v] = vector.WithLabelValues(v)
		}
		return out
	}
	seconds := func(name, help string) prometheus.Histogram {
		h := prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "waggle_broker_" + name, Help: help, Buckets: prometheus.ExponentialBuckets(0.0005, 2, 16),
		})
		registerer.MustRegister(h)
		return h
	}
	m := &metrics{
		flushes:      family("flushes_total", "Flushes (group commits) by outcome.", "result", "committed", "repeated", "failed"),
		flushSeconds: seconds("flush_seconds", "Flush (group commit) latency."),
		appends: family("appends_total", "Partition appends within flushes by outcome.", "outcome",
			"appended", "skipped", "gone", "stale", "clash"),
		soloFlushes:  counter("solo_flushes_total", "Appends that waited in a separate flush for a partition locked by another broker."),
		idProbes:     counter("id_probes_total", "Transaction IDs looked up in the database."),
		evicted:      counter("dedup_windows_evicted_total", "Active partitions evicted from the deduplication cache to free memory."),
		pushes:       family("push_messages_total", "Pushed messages by status.", "status", "queued", "duplicate", "failed"),
		pops:         family("pops_total", "Pops by outcome.", "result", "messages", "empty", "failed"),
		popMessages:  counter("pop_messages_total", "Messages delivered to consumers."),
		skipped:      counter("conflated_messages_total", "Messages that conflating groups skipped in favor of newer ones."),
		pilots:       family("autopilot_choices_total", "Autopilot decisions, applied (on) or only recorded (shadow).", "mode", "on", "shadow"),
		transactions: family("transactions_total", "Transactions by outcome.", "result", "committed", "rolled_back", "failed"),
		acks:         family("acks_total", "Acknowledged messages by result.", "result", "success", "failed"),
		deadLetters:  counter("dead_letters_total", "Messages dead-lettered."),
		retryDelays:  counter("retry_delays_total", "Acks that withheld a partition for a retry delay."),
		isolated:     counter("isolated_deliveries_total", "Messages redelivered alone after a lease expired."),
		filtered:     counter("filtered_messages_total", "Messages completed by a group's topics or filter."),
		cancelled:    counter("cancelled_messages_total", "Messages that a group has settled by a cancellation."),
		recorded:     counter("recorded_attempts_total", "Attempts added to the history of a group."),
		poisoned:     counter("poison_messages_total", "Messages dead-lettered at the delivery limit."),
		givenBack:    counter("leases_given_back_total", "Leases released because the client disconnected before the response started."),
		rechecks:     counter("rechecks_total", "Database polls for waiting and empty pops."),
		wakes:        family("wakes_total", "Notifications from peer brokers that matched a local ready set.", "scope", "queue", "partition"),
		buildSeconds: seconds("ready_set_build_seconds",
			"Time to load a ready set from the database."),
	}
	items := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "waggle_broker_flush_items", Help: "Flush size by kind of item.",
		Buckets: prometheus.ExponentialBuckets(1, 4, 9),
	}, []string{"kind"})
	registerer.MustRegister(items)
	for i, kind := range itemKinds {
		m.flushItems[i] = items.WithLabelValues(kind)
	}
	m.pilotWidth = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "waggle_broker_autopilot_partitions", Help: "Partitions that the autopilot chose for a claim.",
		Buckets: prometheus.ExponentialBuckets(1, 2, 7),
	})
	registerer.MustRegister(m.pilotWidth)
	m.batching = newBatching(registerer)
	m.gauges(registerer, b)
	return m
}

func (m *metrics) gauges(registerer prometheus.Registerer, b *Broker) {
	gauge := func(name, help string, value func() float64) {
		registerer.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "waggle_broker_" + name, Help: help}, value))
	}
	gauge("parked_pops", "Waiting long polls.", func() float64 { _, _, n := b.watch.counts(); return float64(n) })
	gauge("ready_sets", "Ready sets in memory.", func() float64 { n, _, _ := b.watch.counts(); return float64(n) })
	gauge("ready_entries", "Partitions tracked by ready sets.", func() float64 { _, n, _ := b.watch.counts(); return float64(n) })
	gauge("cached_queues", "Queues in the catalog cache.", func() float64 { n, _ := b.catalog.counts(); return float64(n) })
	gauge("cached_partitions", "Partitions in the catalog cache.", func() float64 { _, n := b.catalog.counts(); return float64(n) })
	gauge("tail_cache_bytes", "Size of the segment cache in bytes.", func() float64 { n, _, _, _ := b.tail.Stats(); return float64(n) })
	gauge("tail_cache_segments", "Decoded segments in the segment cache.", func() float64 { _, n, _, _ := b.tail.Stats(); return float64(n) })
	gauge("lease_memory_bytes", "Size of the lease cache in bytes.", func() float64 { n, _ := b.leases.stats(); return float64(n) })
	gauge("cached_open_messages", "Open messages of key and message delivery in memory.", func() float64 {
		return float64(b.delivery.OpenMessages())
	})
	gauge("dedup_window_bytes", "Size of the deduplication cache in bytes.", func() float64 {
		n := int64(0)
		for _, l := range b.lanes {
			n += l.bytes.Load()
		}
		return float64(n)
	})
	count := func(name, help string, value func() float64) {
		registerer.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "waggle_broker_" + name, Help: help}, value))
	}
	count("tail_cache_hits_total", "Claimed segments found in the segment cache.", func() float64 { _, _, n, _ := b.tail.Stats(); return float64(n) })
	count("tail_cache_misses_total", "Claimed segments not found in the segment cache.", func() float64 { _, _, _, n := b.tail.Stats(); return float64(n) })
}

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

var outcomeNames = [...]string{pg.Appended: "appended", pg.Skipped: "skipped", pg.Gone: "gone", pg.Stale: "stale", pg.Clash: "clash"}

func (m *metrics) appended(outcome pg.AppendOutcome) {
	m.appends[outcomeNames[outcome]].Inc()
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

func (m *metrics) popped(answer *PopAnswer, err error) {
	switch {
	case err != nil:
		m.pops["failed"].Inc()
	case answer.empty():
		m.pops["empty"].Inc()
	default:
		m.pops["messages"].Inc()
		for i := range answer.Parts {
			m.popMessages.Add(float64(len(answer.Parts[i].Messages)))
		}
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
