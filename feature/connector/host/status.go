package host

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"waggle/client"
	"waggle/feature"
	"waggle/feature/connector"
	"waggle/feature/outbox"
	"waggle/feature/outbox/store"
	tables "waggle/internal/storage/usertable/store"
	"waggle/pg"
)

// entry is the state of one connector.
type entry struct {
	host *Host
	// file is the version of the connectors file that defined the connector.
	file       *connector.File
	name, kind string
	// queue is that of a source or destination. Its name is empty for the others.
	queue pg.QueueName
	// relay is set for an outbox, source for a source, and table for a connector with a table of the application.
	relay  *outbox.Relay
	source *source
	table  *tables.Table
	// tableProblem is the error of the table's first check, if that could read the table's definition.
	tableProblem error
	// everywhere are the tasks of every broker, and leading those of the leader.
	everywhere, leading []task
	// closing is set when a reload has removed or replaced the connector. Host.mu guards it.
	closing *time.Timer

	// attempt is the error that was last passed to report, and restart the one that ended the connector's last run.
	attempt, restart *failure

	mu               sync.Mutex // guards what follows
	status           client.Connector
	failures         map[*failure]struct{}
	logged, measured time.Time
	// unreadable is the error of the last measurement.
	unreadable string
}

func (s *set) add(name, kind, driver, target string) *entry {
	e := &entry{
		host:     s.host,
		file:     s.file,
		name:     name,
		kind:     kind,
		status:   client.Connector{Name: name, Kind: kind, Type: driver, Target: target},
		failures: map[*failure]struct{}{},
	}
	e.attempt, e.restart = e.newFailure(), e.newFailure()

	s.entries[keyOf(kind, name)] = e
	return e
}

// report counts the messages that an attempt has passed on. Its error stays in the status until the next report, or for
// errorTTL. Work that retries uses a failure instead, which no other work can clear.
func (e *entry) report(messages int, err error) {
	e.mu.Lock()
	e.status.Messages += int64(messages)
	e.mu.Unlock()

	if messages > 0 {
		e.restart.clear()
	}
	if err == nil {
		e.attempt.clear()
		return
	}
	e.attempt.set(err)
	e.attempt.clearAfter(errorTTL)
}

// reportDuplicates counts messages that were dropped because their idempotency keys had been seen. It leaves the errors
// in the status as they are.
func (e *entry) reportDuplicates(n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.status.Duplicates += int64(n)
}

// describe measures an outbox again if its figures are older than maxAge.
func (e *entry) describe(ctx context.Context, maxAge time.Duration) (status client.Connector) {
	e.mu.Lock()
	defer e.mu.Unlock()
	defer func() { status.LastError = cmp.Or(e.lastError(), e.unreadable) }()
	if e.relay == nil || time.Since(e.measured) < maxAge {
		return e.status
	}
	e.measured = time.Now()
	e.mu.Unlock()
	age, ageErr := e.relay.Table.Age(ctx)
	failed, err := e.relay.Table.Failed(ctx)
	e.mu.Lock()
	if e.unreadable = ""; ageErr != nil {
		e.unreadable = "table check failed: " + e.file.Mask(ageErr)
	} else {
		e.status.OldestSeconds = age
	}
	if err == nil {
		e.status.FailedRows = len(failed)
	}
	return e.status
}

func (s *set) list(ctx context.Context, maxAge time.Duration) []client.Connector {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	entries := slices.Collect(maps.Values(s.entries))
	list := make([]client.Connector, len(entries))
	var measuring sync.WaitGroup
	for i, e := range entries {
		measuring.Go(func() { list[i] = e.describe(ctx, maxAge) })
	}
	measuring.Wait()
	slices.SortFunc(list, func(a, b client.Connector) int { return cmp.Compare(a.Kind+a.Name, b.Kind+b.Name) })
	return list
}

// List describes all connectors.
func (h *Host) List(ctx context.Context) client.Connectors {
	current := h.current.Load()
	return client.Connectors{
		Fingerprint: current.file.Fingerprint,
		Connectors:  current.list(ctx, time.Second),
		ReloadError: h.lastReloadError(),
	}
}

func (h *Host) outbox(name string) (store.Table, error) {
	relay := h.current.Load().relays[name]
	if relay == nil {
		const detail = "there is no such outbox; see `waggle connector list`"
		return store.Table{}, feature.Refuse(http.StatusNotFound, "outbox_not_found", detail)
	}
	return relay.Table, nil
}

// Failed lists an outbox's failed rows.
func (h *Host) Failed(ctx context.Context, name string) ([]client.FailedOutboxRow, error) {
	table, err := h.outbox(name)
	if err != nil {
		return nil, err
	}
	return table.Failed(ctx)
}

// Retry makes one failed row pending again, or all if id is empty.
func (h *Host) Retry(ctx context.Context, name, id string) (int64, error) {
	table, err := h.outbox(name)
	if err != nil {
		return 0, err
	}
	return table.Retry(ctx, id)
}

// Describe implements prometheus.Collector.
func (*Host) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (h *Host) Collect(out chan<- prometheus.Metric) {
	reloadFailed := prometheus.NewDesc("waggle_connector_reload_failed",
		"Whether the last reload of the connectors file was refused.", nil, nil)
	out <- prometheus.MustNewConstMetric(reloadFailed, prometheus.GaugeValue, float64(min(len(h.lastReloadError()), 1)))

	for _, e := range h.current.Load().entries {
		e.collectTransforms(out)
	}
	for _, c := range h.current.Load().list(context.Background(), 15*time.Second) {
		send := func(name, help string, kind prometheus.ValueType, value float64) {
			description := prometheus.NewDesc(name, help, []string{"kind", "name"}, nil)
			out <- prometheus.MustNewConstMetric(description, kind, value, c.Kind, c.Name)
		}
		send("waggle_connector_messages_total", "Messages that a connector has passed on.",
			prometheus.CounterValue, float64(c.Messages))
		send("waggle_connector_failing", "Whether a connector has a current error.",
			prometheus.GaugeValue, float64(min(len(c.LastError), 1)))
		send("waggle_connector_duplicates_total", "Messages that a source has dropped as duplicates.",
			prometheus.CounterValue, float64(c.Duplicates))
		send("waggle_connector_filtered_total", "Messages that a source has dropped by its filter.",
			prometheus.CounterValue, float64(c.Filtered))
		if c.Kind == "outbox" {
			send("waggle_outbox_oldest_seconds", "How long the first due outbox row has waited.",
				prometheus.GaugeValue, c.OldestSeconds)
			send("waggle_outbox_failed_rows", "Outbox rows that could not be stored, up to 1000.",
				prometheus.GaugeValue, float64(c.FailedRows))
		}
	}
}
