package taskmetrics

import (
	"strings"
	"sync"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"

	"waggle/broker/internal/process"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/tally"
	"waggle/internal/domain/taskinfo"
)

// maxTasks caps the tasks with their own series, and maxTenantTasks keeps one tenant from having all of them.
const maxTasks, maxTenantTasks = 500, 250

var outcomes = []jobinfo.Outcome{
	jobinfo.AttemptCompleted, jobinfo.AttemptFailed, jobinfo.AttemptRetry, jobinfo.AttemptDLQ, jobinfo.AttemptExpired,
	jobinfo.AttemptCancelled,
}

type taskKey struct {
	tenant    uuid.UUID
	app, task string
}

// series are the metrics of one task.
type series struct {
	attempts map[jobinfo.Outcome]prometheus.Counter
	duration prometheus.Observer
}

// Counters has the series of all tasks. It is safe for concurrent use.
type Counters struct {
	attempts  *prometheus.CounterVec
	durations *prometheus.HistogramVec
	// other has the tasks beyond the cap.
	other *series

	mu       sync.Mutex // guards the next two fields
	tasks    map[taskKey]*series
	byTenant map[uuid.UUID]int
}

// New registers the metrics.
func New(metrics process.Metrics) *Counters {
	c := &Counters{tasks: map[taskKey]*series{}, byTenant: map[uuid.UUID]int{}}
	c.attempts = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "waggle_task_attempts_total",
		Help: "Attempts of a task that ended on this broker, by outcome.",
	}, []string{"tenant", "app", "task", "outcome"})
	c.durations = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "waggle_task_duration_seconds",
		Help:    "Time from delivery to the end of a task's attempts that completed, failed or expired.",
		Buckets: []float64{0.01, 0.03, 0.1, 0.3, 1, 3, 10, 30, 100, 300, 1000, 3600},
	}, []string{"tenant", "app", "task"})
	c.other = c.newSeries("", "", "other")

	metrics.Register(c.attempts)
	metrics.Register(c.durations)
	return c
}

// Add counts the attempts of one round. The app is empty if it is unknown.
func (c *Counters) Add(tenant uuid.UUID, app string, attempts []taskinfo.Attempt) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, attempt := range attempts {
		if attempt.Outcome == "" {
			continue
		}

		found := c.seriesOf(taskKey{tenant, app, attempt.Task})
		if counter := found.attempts[attempt.Outcome]; counter != nil {
			counter.Inc()
		}
		if tally.IsTimed(attempt) {
			found.duration.Observe(attempt.Duration.Seconds())
		}
	}
}

func (c *Counters) seriesOf(key taskKey) *series {
	if found := c.tasks[key]; found != nil {
		return found
	}
	if key.app == "" || len(c.tasks) >= maxTasks || c.byTenant[key.tenant] >= maxTenantTasks {
		return c.other
	}

	key.task = strings.Clone(key.task)
	added := c.newSeries(key.tenant.String(), strings.ToValidUTF8(key.app, "\ufffd"), key.task)
	c.tasks[key] = added
	c.byTenant[key.tenant]++
	return added
}

// newSeries starts every outcome at 0, so that the first failure shows as an increase.
func (c *Counters) newSeries(tenant, app, task string) *series {
	added := &series{
		attempts: map[jobinfo.Outcome]prometheus.Counter{},
		duration: c.durations.WithLabelValues(tenant, app, task),
	}
	for _, outcome := range outcomes {
		added.attempts[outcome] = c.attempts.WithLabelValues(tenant, app, task, string(outcome))
	}
	return added
}
