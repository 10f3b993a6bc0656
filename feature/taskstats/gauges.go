package taskstats

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"waggle/pg"
)

const (
	// A survey follows the last one after surveyInterval, or after surveyShare times its duration if that is longer.
	surveyInterval, surveyShare = 30 * time.Second, 10
	// scrapeWait is how long a scrape waits for a survey. The next scrape shows the result of a slower one.
	scrapeWait = 500 * time.Millisecond
	// maxGaugedTasks caps the tasks with their own series.
	maxGaugedTasks = 1000
)

var (
	queuedGauge = newGauge("waggle_task_queued_jobs",
		"Jobs of a task that are due and do not run. It is a minimum while shared partitions have many unread jobs.")
	runningGauge   = newGauge("waggle_task_running_jobs", "Leased jobs of a task.")
	retryingGauge  = newGauge("waggle_task_retrying_jobs", "Jobs of a task that wait for a retry or have snoozed.")
	suspendedGauge = newGauge("waggle_task_suspended_jobs",
		"Jobs of a task that sleep, or wait for a signal or a child. It is a minimum beyond 100,000 in a queue.")
	waitGauge = newGauge("waggle_task_oldest_queued_seconds",
		"Time that a task's oldest queued job has waited, or 0.")
	workersGauge = newGauge("waggle_task_workers",
		"Connected workers that receive a task, including unregistered ones, which receive all.")
	pausedGauge = newGauge("waggle_task_paused", "1 if a task is paused, otherwise 0.")
)

func newGauge(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, []string{"tenant", "app", "task"}, nil)
}

type gaugeLabels struct{ tenant, app, task string }

// otherTasks stands for the tasks beyond the cap. It is always exported.
var otherTasks = gaugeLabels{task: "other"}

// gaugeValues describe a task over its app's queues.
type gaugeValues struct {
	queued, running, retrying, suspended int64
	waited                               time.Duration
	workers, paused                      int
}

func (v gaugeValues) plus(more gaugeValues) gaugeValues {
	return gaugeValues{
		queued: v.queued + more.queued, running: v.running + more.running, retrying: v.retrying + more.retrying,
		suspended: v.suspended + more.suspended, waited: max(v.waited, more.waited),
		workers: max(v.workers, more.workers), paused: max(v.paused, more.paused),
	}
}

// Gauges exports the backlog and the workers of every task. Like the lag of groups, they are measured by each broker
// that is scraped, and not at all without scrapes.
type Gauges struct {
	service *Service
	surveys sync.WaitGroup

	mu     sync.Mutex // guards the remaining fields
	values map[gaugeLabels]gaugeValues
	nextAt time.Time
	// running is nil between surveys, and is closed at the end of one.
	running chan struct{}
	stop    func()
	closed  bool
}

// Gauges returns a collector, which must be closed.
func (s *Service) Gauges() *Gauges { return &Gauges{service: s, stop: func() {}} }

// Close ends a running survey and waits for it.
func (g *Gauges) Close() {
	g.mu.Lock()
	g.closed = true
	g.stop()
	g.mu.Unlock()
	g.surveys.Wait()
}

// Describe implements prometheus.Collector.
func (g *Gauges) Describe(descs chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{
		queuedGauge, runningGauge, retryingGauge, suspendedGauge, waitGauge, workersGauge, pausedGauge,
	} {
		descs <- desc
	}
}

// Collect implements prometheus.Collector.
func (g *Gauges) Collect(metrics chan<- prometheus.Metric) {
	if running := g.refresh(); running != nil {
		select {
		case <-running:
		case <-time.After(scrapeWait):
		}
	}
	g.mu.Lock()
	values := map[gaugeLabels]gaugeValues{otherTasks: {}}
	maps.Copy(values, g.values)
	g.mu.Unlock()

	for l, v := range values {
		send := func(desc *prometheus.Desc, value float64) {
			metrics <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, l.tenant, l.app, l.task)
		}
		send(queuedGauge, float64(v.queued))
		send(runningGauge, float64(v.running))
		send(retryingGauge, float64(v.retrying))
		send(suspendedGauge, float64(v.suspended))
		send(waitGauge, v.waited.Seconds())
		send(workersGauge, float64(v.workers))
		send(pausedGauge, float64(v.paused))
	}
}

// refresh starts a survey if one is due, and returns the channel of the running one.
func (g *Gauges) refresh() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.running != nil || g.closed || time.Now().Before(g.nextAt) {
		return g.running
	}

	ctx, stop := context.WithTimeout(context.Background(), readTimeout)
	g.running, g.stop = make(chan struct{}), stop
	g.surveys.Go(func() {
		defer stop()
		g.update(ctx)
	})
	return g.running
}

// update drops the values after a failure, so that no alert acts on old ones.
func (g *Gauges) update(ctx context.Context) {
	began := time.Now()
	values, err := g.service.measure(pg.OneHistory(ctx), maxGaugedTasks)

	g.mu.Lock()
	defer g.mu.Unlock()
	if err != nil && !g.closed {
		g.service.env.Logger.Warn("could not measure consumer lag",
			zap.String("code", "WG0601"), zap.String("of", "tasks"), zap.Error(err))
	}
	g.values = values
	g.nextAt = began.Add(max(surveyInterval, surveyShare*time.Since(began)))
	close(g.running)
	g.running = nil
}

// measure returns the tasks with the most queued jobs, and the sum of the others.
func (s *Service) measure(ctx context.Context, limit int) (map[gaugeLabels]gaugeValues, error) {
	values := map[gaugeLabels]gaugeValues{}
	err := s.surveyAll(ctx, s.surveyForReport, func(q *queueState) error {
		for name, task := range q.tasks {
			if task.isListed() {
				labels := gaugeLabels{q.Tenant.String(), q.app(), name}
				values[labels] = values[labels].plus(q.gaugeValues(task))
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	ranked := slices.SortedFunc(maps.Keys(values), func(a, b gaugeLabels) int {
		return cmp.Or(cmp.Compare(values[b].queued, values[a].queued),
			cmp.Compare(a.tenant, b.tenant), cmp.Compare(a.app, b.app), cmp.Compare(a.task, b.task))
	})
	for _, labels := range ranked[min(len(ranked), limit):] {
		values[otherTasks] = values[otherTasks].plus(values[labels])
		delete(values, labels)
	}
	return values, nil
}

func (q *queueState) gaugeValues(task *taskState) gaugeValues {
	values := gaugeValues{
		queued: task.queued, running: task.running, retrying: task.retrying, suspended: task.suspended,
		workers: task.workers + q.olderWorkers,
	}
	if !task.queuedAt.IsZero() {
		values.waited = max(q.Now.Sub(task.queuedAt), 0)
	}
	if task.rule.Paused {
		values.paused = 1
	}
	return values
}
