package api

import (
	"encoding/json"
	"net/http"
	"time"

	"waggle/api/internal/web"
	"waggle/feature/admin"
)

// statisticsHandlers serves sums and history.
type statisticsHandlers struct {
	reader *admin.Reader
	turns  web.Turns
}

// readWindow reads from and to, or answers 400. Without them it is the span up to now.
func readWindow(x *web.Exchange, q query, span time.Duration) (admin.Window, bool) {
	now := time.Now()
	from, to := now.Add(-span), now
	for name, at := range map[string]*time.Time{"from": &from, "to": &to} {
		text := q.loose(name)
		if text == "" {
			continue
		}
		read, err := readTimestamp(name, text)
		if err != nil {
			x.Fail(http.StatusBadRequest, err.Error(), "")
			return admin.Window{}, false
		}
		*at = read
	}
	if q.loose("from") == "" && q.loose("to") != "" {
		from = to.Add(-span)
	}
	return admin.NewWindow(from, to), true
}

// readSeriesFilter reads queue, namespace and task, or answers 400; scoped routes see their tenant only.
func readSeriesFilter(x *web.Exchange, q query, scoped bool) (f admin.SeriesFilter, ok bool) {
	for _, field := range [...]struct {
		name string
		to   **string
	}{{"queue", &f.Queue}, {"namespace", &f.Namespace}, {"task", &f.Task}} {
		text := q.loose(field.name)
		if text == "" {
			continue
		}
		if err := checkName(field.name, text); err != nil {
			x.Fail(http.StatusBadRequest, err.Error(), "")
			return f, false
		}
		*field.to = &text
	}
	if scoped {
		tenant := x.Tenant
		f.Tenant = &tenant
	}
	return f, true
}

// readStatistics is the common part of the routes that show a window of the tenant's numbers.
func readStatistics(x *web.Exchange, span time.Duration, show func(w admin.Window, f admin.SeriesFilter, q query)) {
	readSeries(x, span, true, show)
}

func readSeries(
	x *web.Exchange, span time.Duration, scoped bool, show func(w admin.Window, f admin.SeriesFilter, q query),
) {
	q := parseQuery(x.R.URL.RawQuery)
	w, ok := readWindow(x, q, span)
	if !ok {
		return
	}
	if f, ok := readSeriesFilter(x, q, scoped); ok {
		show(w, f, q)
	}
}

const (
	lastHour = time.Hour
	lastDay  = 24 * time.Hour
)

// showOverview is GET /api/v1/resources/overview.
func (s *statisticsHandlers) showOverview(x *web.Exchange) {
	x.Marshal(s.reader.Overview(x.Context(), x.Tenant))
}

type labelMessages struct {
	Total   int64 `json:"total"`
	Pending int64 `json:"pending"`
}

// labelSummary has either Namespace or Task.
type labelSummary struct {
	Namespace  *string       `json:"namespace,omitempty"`
	Task       *string       `json:"task,omitempty"`
	Queues     int           `json:"queues"`
	Partitions int64         `json:"partitions"`
	Messages   labelMessages `json:"messages"`
}

// listNamespaces is GET /api/v1/resources/namespaces.
func (s *statisticsHandlers) listNamespaces(x *web.Exchange) { s.listLabels(x, "namespaces") }

// listTasks is GET /api/v1/resources/tasks.
func (s *statisticsHandlers) listTasks(x *web.Exchange) { s.listLabels(x, "tasks") }

func (s *statisticsHandlers) listLabels(x *web.Exchange, kind string) {
	labels, err := s.reader.Labels(x.Context(), x.Tenant, kind == "tasks")
	out := make([]labelSummary, len(labels))
	for i, l := range labels {
		out[i] = labelSummary{Queues: l.Queues, Partitions: l.Partitions, Messages: labelMessages{l.Total, l.Pending}}
		if kind == "tasks" {
			out[i].Task = &l.Name
		} else {
			out[i].Namespace = &l.Name
		}
	}
	x.Marshal(map[string][]labelSummary{kind: out}, err)
}

// refreshStatistics is POST /api/v1/stats/refresh; its body means nothing.
func (s *statisticsHandlers) refreshStatistics(x *web.Exchange) {
	x.Marshal(s.reader.Refresh(x.Context()))
}

// showStatus is GET /api/v1/status, of the whole cluster.
func (s *statisticsHandlers) showStatus(x *web.Exchange) {
	readSeries(x, lastHour, false, func(w admin.Window, f admin.SeriesFilter, _ query) {
		x.Marshal(s.reader.Status(x.Context(), w, f))
	})
}

// listQueueStatus is GET /api/v1/status/queues.
func (s *statisticsHandlers) listQueueStatus(x *web.Exchange) {
	readStatistics(x, lastHour, func(_ admin.Window, f admin.SeriesFilter, q query) {
		limit, offset := min(q.looseNumber("limit", 100), maxPage), q.looseNumber("offset", 0)
		queues, err := s.reader.QueueStatuses(x.Context(), x.Tenant, f, limit, offset)
		type pagination struct {
			Limit  int `json:"limit"`
			Offset int `json:"offset"`
		}
		x.Marshal(struct {
			Queues     []admin.QueueStatus `json:"queues"`
			Pagination pagination          `json:"pagination"`
		}{queues, pagination{limit, offset}}, err)
	})
}

// showAnalytics is GET /api/v1/status/analytics.
func (s *statisticsHandlers) showAnalytics(x *web.Exchange) {
	readStatistics(x, lastDay, func(w admin.Window, f admin.SeriesFilter, q query) {
		interval := q.loose("interval")
		if interval == "" {
			interval = "hour"
		}
		if admin.Intervals[interval] == 0 {
			x.Fail(http.StatusBadRequest, "interval must be minute, hour or day", "")
			return
		}
		x.Marshal(s.reader.Analytics(x.Context(), w, f, interval))
	})
}

func (s *statisticsHandlers) showQueueLag(x *web.Exchange) {
	readStatistics(x, lastHour, func(w admin.Window, f admin.SeriesFilter, _ query) {
		x.Marshal(s.reader.QueueLag(x.Context(), w, f))
	})
}

func (s *statisticsHandlers) showQueueOps(x *web.Exchange) {
	readStatistics(x, lastHour, func(w admin.Window, f admin.SeriesFilter, _ query) {
		x.Marshal(s.reader.QueueOps(x.Context(), w, f))
	})
}

func (s *statisticsHandlers) showParkedReplicas(x *web.Exchange) {
	readStatistics(x, lastHour, func(w admin.Window, f admin.SeriesFilter, _ query) {
		x.Marshal(s.reader.ParkedReplicas(x.Context(), w, f))
	})
}

// showRetention is GET /api/v1/analytics/retention.
func (s *statisticsHandlers) showRetention(x *web.Exchange) {
	readStatistics(x, lastHour, func(w admin.Window, f admin.SeriesFilter, q query) {
		var key func(*admin.CountedQueue) string
		if by := q.loose("groupBy"); by != "" {
			if key = admin.GroupKeys[by]; key == nil {
				x.Fail(http.StatusBadRequest, "bad groupBy", "")
				return
			}
		}
		x.Marshal(s.reader.Retention(x.Context(), w, f, key))
	})
}

// showWorkload is GET /api/v1/analytics/workload.
func (s *statisticsHandlers) showWorkload(x *web.Exchange) {
	readStatistics(x, lastHour, func(w admin.Window, f admin.SeriesFilter, q query) {
		by := q.loose("groupBy")
		if by == "" {
			by = "queue"
		}
		if admin.GroupKeys[by] == nil {
			x.Fail(http.StatusBadRequest, "bad groupBy", "")
			return
		}
		x.Marshal(s.reader.Workload(x.Context(), w, f, by))
	})
}

const (
	defaultLiveness = 20
	maxLiveness     = 200
)

// showLiveness is GET /api/v1/analytics/partition-liveness.
func (s *statisticsHandlers) showLiveness(x *web.Exchange) {
	q := parseQuery(x.R.URL.RawQuery)
	limit := max(min(q.looseNumber("limit", defaultLiveness), maxLiveness), 1)
	x.Marshal(s.reader.Liveness(x.Context(), x.Tenant, limit))
}

func (s *statisticsHandlers) showSystemMetrics(x *web.Exchange) {
	readStatistics(x, lastHour, func(w admin.Window, _ admin.SeriesFilter, _ query) {
		x.Marshal(s.reader.SystemMetrics(x.Context(), w))
	})
}

func (s *statisticsHandlers) showWorkerMetrics(x *web.Exchange) {
	readSeries(x, lastHour, false, func(w admin.Window, f admin.SeriesFilter, _ query) {
		x.Marshal(s.reader.WorkerMetrics(x.Context(), w, f))
	})
}

const defaultSignatures = 200

// showSignatures is GET /api/v1/analytics/dlq-signatures.
func (s *statisticsHandlers) showSignatures(x *web.Exchange) {
	q := parseQuery(x.R.URL.RawQuery)
	queue := q.loose("queue")
	if queue == "" {
		x.Fail(http.StatusBadRequest, "queue required", "")
		return
	}
	if err := checkName("queue", queue); err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	limit := max(min(q.looseNumber("limit", defaultSignatures), 1000), 1)
	x.Marshal(s.reader.DeadLetterSignatures(x.Context(), x.Tenant, queue, limit))
}

// showPostgres is GET /api/v1/analytics/postgres-stats.
func (s *statisticsHandlers) showPostgres(x *web.Exchange) {
	object, err := s.reader.PostgresStats(x.Context())
	x.Marshal(json.RawMessage(object), err)
}
