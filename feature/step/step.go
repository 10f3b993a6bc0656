package step

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"waggle/feature"
	"waggle/feature/flow"
	"waggle/feature/job"
	"waggle/feature/step/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/lib/chans"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

const requestTimeout = 25 * time.Second

// Quotas bound the rows of each tenant.
type Quotas struct {
	// SuspendedJobs counts the jobs that sleep or wait.
	SuspendedJobs int64
	// Signals counts those of the last seven days.
	Signals int64
}

// Service is one broker's access to steps and signals. It is safe for concurrent use, and checks the grants in each
// context.
type Service struct {
	// Loop is the leader's poll.
	Loop *feature.Loop

	env                feature.Env
	jobs               *job.Service
	flows              *flow.Service
	suspended, signals *feature.Gate
	events             *prometheus.CounterVec

	signalLanes   *lanes[store.App, signalProgress]
	flowLanes     *lanes[uuid.UUID, struct{}]
	deadlineLanes *lanes[int64, store.Work]

	// watches has the requests that wait in Watch, by their job's idempotency key, and watching counts them.
	watches   chans.Watchers[uuid.UUID]
	watching  atomic.Int64
	firstLook time.Duration
}

// New returns a service. Every broker must call Run, and the leader Lead.
func New(env feature.Env, jobs *job.Service, flows *flow.Service, quotas Quotas) *Service {
	s := &Service{env: env, jobs: jobs, flows: flows, firstLook: firstLook}
	countSuspended := func(ctx context.Context, tenant uuid.UUID) (int64, error) {
		return store.CountSuspended(ctx, env.DB, tenant)
	}
	s.suspended = feature.NewGate(env, quotas.SuspendedJobs, countSuspended)
	s.suspended.MostRows = store.MostSuspended
	s.signals = feature.NewGate(env, quotas.Signals, func(ctx context.Context, tenant uuid.UUID) (int64, error) {
		return store.CountSignals(ctx, env.DB, tenant)
	})
	s.signals.MostRows = store.MostSignals

	s.Loop = feature.NewLoop("suspended jobs", idlePoll, env.Logger)
	s.Loop.Slack = shortestPoll
	s.signalLanes = newLanes("signals", env.Logger, signalsPerTurn, s.endSignalWaits)
	s.flowLanes = newLanes("awaited flows", env.Logger, flowsPerTurn, s.endRunWaits)
	s.deadlineLanes = newLanes("deadlines", env.Logger, 1, s.wakeDue)
	flows.WatchEnds(s.noteFlow)

	s.events = promauto.With(env.Registerer).NewCounterVec(prometheus.CounterOpts{
		Name: "waggle_step_events_total",
		Help: "Steps stored and undone, jobs suspended and woken, signals stored and messages sent.",
	}, []string{"event"})
	for _, event := range []string{"stored", "undone", "suspended", "woken", "signalled", "sent"} {
		s.events.WithLabelValues(event)
	}
	return s
}

// Run wakes jobs for the signals, flows and deadlines that this broker has heard of, until the context ends.
func (s *Service) Run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { s.signalLanes.run(ctx) })
	loops.Go(func() { s.flowLanes.run(ctx) })
	loops.Go(func() { s.deadlineLanes.run(ctx) })
	loops.Wait()
}

// Expire is a batch of the leader job that deletes old signals, and the steps and messages of jobs that
// are gone.
func (s *Service) Expire(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	if !s.env.DB.HasStep(migration.Steps) {
		return 0, false, nil
	}
	rows, more, err = store.Expire(ctx, fenced)
	if err != nil || !s.env.DB.HasStep(migration.Workflows) {
		return rows, more, err
	}

	messages, moreMessages, err := store.ExpireMailboxes(ctx, fenced)
	return rows + messages, more || moreMessages, err
}

// HasWorkflows reports whether the database has what undos, messages, overlapping waits and large values need.
func (s *Service) HasWorkflows() bool { return s.env.DB.HasStep(migration.Workflows) }

// admitValue refuses a large value while older brokers may run.
func (s *Service) admitValue(ctx context.Context, value []byte) error {
	if len(value) <= jobinfo.LargeValueBytes {
		return nil
	}
	return s.env.DB.RequireStep(ctx, migration.Workflows)
}

func errNoKey(err error) error {
	return feature.Refuse(http.StatusServiceUnavailable, "encryption_key_missing",
		"the value of a step, signal or message needs a key: %v; check --encryption-keys-file of every broker", err)
}
