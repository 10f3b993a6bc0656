package node

import (
	"context"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"waggle/api"
	"waggle/broker"
	"waggle/pg/metricrows"
)

// queenCollector exports the families that dashboards of the compatible broker read. What it has and waggle has not is 0.
// It describes nothing: its queues come and go.
type queenCollector struct {
	node  *Node
	start time.Time

	mu      sync.Mutex // guards what follows
	read    time.Time
	last    clusterNumbers
	scraped time.Time
	before  broker.Batching // at the scrape before
}

// clusterNumbers are what the database says of all brokers.
type clusterNumbers struct {
	known    bool // it has answered once
	answered bool // the last time, too
	read     time.Time
	minutes  []metricrows.QueueMinute
	totals   metricrows.ClusterTotals
}

const (
	// queenSeries bounds the queues that are exported by name; the others are one series, otherQueues.
	queenSeries = 1000
	otherQueues = "_other"
	queenFresh  = 15 * time.Second
	queenTime   = 2 * time.Second
)

// Describe implements prometheus.Collector.
func (*queenCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *queenCollector) Collect(out chan<- prometheus.Metric) {
	gauge, counter := prometheus.GaugeValue, prometheus.CounterValue
	send := func(kind prometheus.ValueType, name, help string, value float64, labels ...string) {
		var names, values []string
		for i := 0; i < len(labels); i += 2 {
			names, values = append(names, labels[i]), append(values, labels[i+1])
		}
		out <- prometheus.MustNewConstMetric(prometheus.NewDesc("queen_"+name, help, names, nil), kind, value, values...)
	}
	n, totals, cluster := c.node, c.node.broker.Totals(), c.lastMinute()
	size, idle := n.db.Conns()
	send(gauge, "uptime_seconds", "Seconds since this process started.", time.Since(c.start).Seconds())
	send(gauge, "event_loop_lag_avg_milliseconds", "Always 0: there is no event loop.", 0)
	send(gauge, "process_resident_memory_bytes", "Resident memory of this process.", float64(residentBytes()))
	spooled, inMaintenance := n.spool.Status(), 0.0
	if spooled.Maintenance {
		inMaintenance = 1
	}
	send(gauge, "maintenance_mode_enabled", "Whether push maintenance is on.", inMaintenance)
	send(gauge, "file_buffer_pending", "Spooled messages that wait for replay.", float64(spooled.PendingMessages))
	send(gauge, "file_buffer_failed", "Spooled messages that could not be replayed.", float64(spooled.FailedMessages))
	healthy := 0.0
	if cluster.answered {
		healthy = 1
	}
	send(gauge, "file_buffer_db_healthy", "Whether the last database query for these metrics succeeded.", healthy)
	send(gauge, "db_pool_size", "Open database connections.", float64(size))
	send(gauge, "db_pool_idle", "Idle database connections.", float64(idle))
	send(gauge, "db_pool_active", "Database connections in use.", float64(size-idle))
	for _, kind := range []struct {
		name               string
		requests, messages int64
	}{
		{"push", totals.PushRequests, totals.PushMessages},
		{"pop", totals.PopRequests, totals.PopMessages},
		{"ack", totals.AckRequests, totals.AckMessages},
	} {
		send(counter, "process_"+kind.name+"_requests_total", "Requests handled by this process.", float64(kind.requests))
		send(counter, "process_"+kind.name+"_messages_total", "Messages handled by this process.", float64(kind.messages))
	}
	parked, shown, rest := n.broker.ParkedByName(), 0, int64(0)
	for queue, waiting := range parked {
		if shown++; shown > queenSeries {
			rest += waiting
			continue
		}
		send(gauge, "parked_long_polls", "Long polls waiting on this broker.", float64(waiting), "queue", queue)
	}
	if rest > 0 {
		send(gauge, "parked_long_polls", "Long polls waiting on this broker.", float64(rest), "queue", otherQueues)
	}
	c.batching(send)
	if cluster.known {
		sendTotals(send, &cluster.totals)
	}
	letters := 0.0
	for i := range cluster.minutes {
		m := &cluster.minutes[i]
		queue := m.Name
		if queue == "" {
			queue = otherQueues
		}
		letters += float64(m.Letters)
		each := func(name, help string, value int64, labels ...string) {
			send(gauge, name, help, float64(value), append([]string{"queue", queue}, labels...)...)
		}
		each("dlq_depth_by_queue", "Dead letters per queue.", m.Letters)
		each("queue_push_messages_per_minute", "Messages pushed in the last full minute, across all brokers.", m.PushMessages)
		each("queue_push_requests_per_minute", "Push requests in the last full minute, across all brokers.", m.PushRequests)
		each("queue_pop_messages_per_minute", "Messages popped in the last full minute, across all brokers.", m.PopMessages)
		each("queue_pop_empty_per_minute", "Empty pops in the last full minute, across all brokers.", m.PopEmpty)
		each("queue_conflated_per_minute", "Messages conflated in the last full minute, across all brokers.", m.Conflated)
		each("queue_transactions_per_minute", "Transactions in the last full minute, across all brokers.", m.Transactions)
		each("queue_ack_per_minute", "Acks by result in the last full minute, across all brokers.", m.AckSuccess, "result", "success")
		each("queue_ack_per_minute", "Acks by result in the last full minute, across all brokers.", m.AckFailed, "result", "failed")
		each("queue_parked_consumers", "Long polls waiting at the end of the last full minute.", m.Parked)
		send(gauge, "queue_metrics_age_seconds", "Age of the queue's metrics.", m.Age+time.Since(cluster.read).Seconds(), "queue", queue)
		if m.LagCount > 0 {
			send(gauge, "queue_pop_lag_milliseconds", "Message age at the time of the pop.", float64(m.LagSumMillis)/float64(m.LagCount), "queue", queue, "stat", "avg")
			each("queue_pop_lag_milliseconds", "Message age at the time of the pop.", m.LagMaxMillis, "stat", "max")
		}
	}
	if cluster.known {
		send(gauge, "dlq_depth", "Dead letters in the cluster.", letters, "scope", "cluster")
	}
}

// sender exports one number; labels are names and values in turn.
type sender func(kind prometheus.ValueType, name, help string, value float64, labels ...string)

// batching exports how calls share flushes. What the compatible broker calls a train is a flush here, and it holds one
// transaction; rates are those since the scrape before.
func (c *queenCollector) batching(send sender) {
	gauge, counter := prometheus.GaugeValue, prometheus.CounterValue
	now, at := c.node.broker.Batching(), time.Now()
	c.mu.Lock()
	before, span := c.before, at.Sub(c.scraped)
	c.before, c.scraped = now, at
	c.mu.Unlock()
	for _, op := range now.Ops {
		send(counter, "batches_fired_total", "Flushes (group commits) that included this operation.", float64(op.Batches), "op", op.Op)
		send(counter, "batch_items_fired_total", "Messages, pops or acks included in flushes.", float64(op.Items), "op", op.Op)
		send(gauge, "fusion_items_per_batch", "Average number of items per flush.", float64(op.Items)/float64(max(op.Batches, 1)), "op", op.Op)
	}
	send(counter, "pop_fill_wait_total", "Pops that waited for a fuller batch.", float64(now.FillWaits))
	send(counter, "pop_fill_wait_microseconds_total", "Total time that pops waited for a fuller batch.", float64(now.FillWait.Microseconds()))
	send(counter, "pop_targeted_total", "Pops from a named partition.", float64(now.Targeted))
	send(counter, "pop_wildcard_total", "Pops from any partition.", float64(now.Wildcard))
	flushes := now.Flushes - before.Flushes
	send(gauge, "admission_budget", "Maximum number of concurrent flushes (lanes).", float64(now.Lanes))
	send(gauge, "admission_inflight", "Flushes in progress.", float64(now.InFlight))
	send(gauge, "admission_waiting", "Requests waiting for the next flush.", float64(now.Waiting))
	send(gauge, "admission_cycle_ms", "Average flush duration.", float64((now.FlushTime-before.FlushTime).Microseconds())/1000/float64(max(flushes, 1)))
	send(gauge, "admission_trains_per_s", "Flushes per second.", float64(flushes)/span.Seconds())
	send(gauge, "admission_txn_per_train", "Always 1: a flush is one transaction.", 1)
}

func sendTotals(send sender, t *metricrows.ClusterTotals) {
	for _, total := range []struct {
		name, help string
		value      int64
		labels     []string
	}{
		{"push_requests", "Requests handled by all brokers.", t.PushRequests, nil},
		{"push_messages", "Messages handled by all brokers.", t.PushMessages, nil},
		{"pop_requests", "Requests handled by all brokers.", t.PopRequests, nil},
		{"pop_messages", "Messages handled by all brokers.", t.PopMessages, nil},
		{"ack_requests", "Requests handled by all brokers.", t.AckRequests, nil},
		{"ack_messages", "Messages handled by all brokers.", t.AckSuccess + t.AckFailed, nil},
		{"ack", "Acknowledged messages by result.", t.AckSuccess, []string{"result", "success"}},
		{"ack", "Acknowledged messages by result.", t.AckFailed, []string{"result", "failed"}},
		{"db_errors", "Flushes that failed with a database error.", t.DBErrors, nil},
		{"dlq", "Messages dead-lettered.", t.DeadLetters, nil},
		{"transactions", "Committed transactions.", t.Transactions, nil},
	} {
		send(prometheus.CounterValue, "cluster_"+total.name+"_total", total.help, float64(total.value), append([]string{"scope", "cluster"}, total.labels...)...)
	}
}

// lastMinute is what the database said last, asked again after queenFresh.
func (c *queenCollector) lastMinute() clusterNumbers {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.read) < queenFresh {
		return c.last
	}
	ctx, cancel := context.WithTimeout(context.Background(), queenTime)
	defer cancel()
	minutes, err := metricrows.QueueMinutes(ctx, c.node.db, queenSeries)
	var totals metricrows.ClusterTotals
	if err == nil {
		totals, err = metricrows.ReadClusterTotals(ctx, c.node.db)
	}
	c.read = time.Now() // also after a failure: a scrape must not wait for a dead database each time
	if err != nil {
		c.node.logger.Warn("could not read the metrics of queues; showing the previous values",
			zap.String("code", "WG0105"), zap.Error(err))
		c.last.answered = false
	} else {
		c.last = clusterNumbers{known: true, answered: true, read: c.read, minutes: minutes, totals: totals}
	}
	return c.last
}

// ProcessMetrics implements api.Process.
func (c *queenCollector) ProcessMetrics() api.ProcessMetrics {
	totals := c.node.broker.Totals()
	size, idle := c.node.db.Conns()
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(samples)
	user, system := processorTime()
	return api.ProcessMetrics{
		Uptime: time.Since(c.start), Requests: totals.PushRequests + totals.PopRequests + totals.AckRequests,
		Messages: totals.PushMessages + totals.PopMessages + totals.AckMessages,
		PoolSize: size, PoolIdle: idle,
		Resident: residentBytes(), HeapTotal: int64(samples[0].Value.Uint64()), HeapUsed: int64(samples[1].Value.Uint64()),
		CPUUser: user, CPUSystem: system,
	}
}
