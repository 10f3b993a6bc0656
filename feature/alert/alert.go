// Package alert pushes a message to a queue when a problem begins, and another when it ends.
//
// Package health decides what a problem is. Every broker stores a report on its spool and connectors (report.go). The
// leader's job (job.go) runs the checks (checks.go, cluster.go), which read those reports and the database, and applies
// their results to the state (state.go).
//
// The state is one row of waggle.setting. It is written in the transaction that appends the messages, under the
// leader's fence and only if it has not changed since it was read. A message is therefore appended exactly once,
// whichever broker leads and wherever it is killed. Messages that the queue refuses are kept in the state.
//
// A check that fails, or cannot see a subject, neither starts nor ends an alert.
package alert

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"

	"waggle/feature"
	"waggle/internal/domain/health"
)

// DefaultAfter is how long a problem must last unless configured otherwise.
const DefaultAfter = 2 * time.Minute

// The kinds of alert.
const (
	kindDeadLetters = "dead-letters"
	kindLag         = "lag"
	kindConnector   = "connector"
	kindOutbox      = "outbox"
	kindSpool       = "spool"
	kindDeadTimers  = "dead-timers"
	kindBrokerLost  = "broker-lost"
	kindClockStep   = "clock-step"
	kindOpenLimit   = "open-limit"
	kindQueueSize   = "queue-size"
	kindQueueGrowth = "queue-growth"
	kindObjects     = "object-storage"
	kindNoWorker    = "task-without-worker"
)

var kinds = []string{
	kindDeadLetters, kindLag, kindConnector, kindOutbox, kindSpool, kindDeadTimers, kindBrokerLost, kindClockStep,
	kindOpenLimit, kindQueueSize, kindQueueGrowth, kindObjects, kindNoWorker,
}

const (
	// minInterval and maxInterval bound the time between two runs of the checks, and between two reports.
	minInterval, maxInterval = 250 * time.Millisecond, 10 * time.Second
	// idleInterval is the job's interval on a broker without settings, which usually has nothing to do.
	idleInterval = 30 * time.Second
	// maxRecovery is the longest time that a problem must be absent before its alert is resolved.
	maxRecovery = time.Minute
)

// Settings are the alert flags of one broker.
type Settings struct {
	// Queue is the default tenant's queue that receives the alerts. It is empty if the broker does not ask for alerts.
	Queue string `json:"queue"`
	// After is how long a problem must last.
	After time.Duration `json:"afterNanoseconds"`
}

// recovery is how long a problem must be absent. It covers the time that a restarted connector needs to fail again.
func (s Settings) recovery() time.Duration { return min(s.After, maxRecovery) }

func (s Settings) interval() time.Duration { return min(max(s.After/4, minInterval), maxInterval) }

// Config connects the service to its broker.
type Config struct {
	Settings Settings
	// StartID identifies this process in the registry.
	StartID uuid.UUID
	// Local returns the state of this broker's spool and connectors.
	Local func(context.Context) Local
	// Mesh returns the start IDs of the brokers that the mesh holds to be alive (true) or dead (false).
	Mesh func() map[uuid.UUID]bool
	// BusyKey returns the key that holds up the most messages of a group in a partition, or zero.
	BusyKey func(ctx context.Context, tenant uuid.UUID, queue, group, partition string) (health.BusyKey, error)
	// TasksWithoutWorker returns up to limit tasks whose jobs wait for a worker, and whether there are more.
	TasksWithoutWorker func(ctx context.Context, limit int) (_ []health.TaskWithoutWorker, more bool, _ error)
}

// Service is one broker's part in the alerts.
type Service struct {
	env    feature.Env
	config Config
	// adopted holds a peer's settings if this broker has none, so that alerts continue whichever broker leads.
	adopted atomic.Pointer[Settings]

	firing             *prometheus.GaugeVec
	unsent             prometheus.Gauge
	messages, failures *prometheus.CounterVec
}

// New registers the metrics. Call Report on every broker, and run the Job on the leader.
func New(env feature.Env, config Config) *Service {
	s := &Service{env: env, config: config}
	s.firing = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "waggle_alerts_firing",
		Help: "Alerts that are firing, on the leader; 0 on other brokers.",
	}, []string{"alert"})
	s.unsent = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "waggle_alert_unsent_messages",
		Help: "Alert messages that the alert queue has not accepted yet, on the leader; 0 on other brokers.",
	})
	s.messages = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "waggle_alert_messages_total",
		Help: "Alert messages that this broker has pushed.",
	}, []string{"alert", "state"})
	s.failures = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "waggle_alert_check_failures_total",
		Help: "Failed alert checks on this broker.",
	}, []string{"alert"})
	env.Registerer.MustRegister(s.firing, s.unsent, s.messages, s.failures)

	for _, kind := range kinds {
		s.messages.WithLabelValues(kind, stateFiring)
		s.messages.WithLabelValues(kind, stateResolved)
		s.failures.WithLabelValues(kind)
	}
	s.ResetGauges()
	return s
}

// JobInterval is the time between two runs of the leader's job.
func (s *Service) JobInterval() time.Duration {
	if s.config.Settings.Queue == "" {
		return idleInterval
	}
	return s.config.Settings.interval()
}

// ResetGauges is called when a leadership term has ended, so that only the leader reports the firing alerts.
func (s *Service) ResetGauges() { s.setGauges(&state{}) }

func (s *Service) setGauges(current *state) {
	for _, kind := range kinds {
		firing := 0
		for _, a := range current.Alerts[kind] {
			if a.Firing {
				firing++
			}
		}
		s.firing.WithLabelValues(kind).Set(float64(firing))
	}
	s.unsent.Set(float64(len(current.Unsent)))
}

// settings returns the settings in force, or nil if no broker asks for alerts.
func (s *Service) settings() *Settings {
	if s.config.Settings.Queue != "" {
		return &s.config.Settings
	}
	return s.adopted.Load()
}
