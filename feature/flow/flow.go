package flow

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"waggle/feature"
	"waggle/feature/flow/store"
	"waggle/feature/job"
	"waggle/feature/timer"
	"waggle/internal/domain/grant"
	"waggle/pg"
)

const (
	requestTimeout = 25 * time.Second
	// maxRunning is a tenant's quota of flows.
	maxRunning = 1_000_000
)

// ErrNotFound refuses a request for a flow that the tenant does not have.
var ErrNotFound = feature.Refuse(http.StatusNotFound, "flow_not_found",
	"there is no such flow; a flow expires seven days after its end")

// Service is one broker's access to flows. It is safe for concurrent use, and checks the grants in each context.
type Service struct {
	env    feature.Env
	jobs   *job.Service
	timers *timer.Service
	gate   *feature.Gate
	waits  *waits
	hints  *hints
	events *prometheus.CounterVec
	// ended is nil unless WatchEnds has set it.
	ended func(Key)

	// childLoop cancels the flows of cancelled jobs. It runs only when it is woken.
	childLoop *feature.Loop
}

// New returns a service. Every broker must call Run, and the leader Lead.
func New(env feature.Env, jobs *job.Service, timers *timer.Service) *Service {
	s := &Service{env: env, jobs: jobs, timers: timers, waits: newWaits(env)}
	s.gate = feature.NewGate(env, maxRunning, func(ctx context.Context, tenant uuid.UUID) (int64, error) {
		return store.CountRunning(ctx, env.DB, tenant)
	})
	s.gate.MostRows = store.MostFlows
	s.hints = newHints(env.Logger, s.examine)
	s.childLoop = feature.NewLoop("children of cancelled jobs", time.Hour, env.Logger)

	s.events = promauto.With(env.Registerer).NewCounterVec(prometheus.CounterOpts{
		Name: "waggle_flow_events_total", Help: "Flows submitted, later stages started, and starts that were blocked.",
	}, []string{"event"})
	for _, event := range []string{"submitted", "stage_started", "blocked"} {
		s.events.WithLabelValues(event)
	}
	return s
}

// Run advances the flows whose jobs this broker settles, cancels those whose parents it cancels, and serves its waiting
// requests, until the context ends.
func (s *Service) Run(ctx context.Context) {
	s.env.Broker.WatchJobs(s.hints.add)
	s.env.Broker.WatchCancelledParents(s.childLoop.Wake)
	children := &childCanceller{Service: s}

	var loops sync.WaitGroup
	loops.Go(func() { s.hints.run(ctx) })
	loops.Go(func() { s.waits.loop.Run(ctx, s.waits.poll) })
	loops.Go(func() { s.childLoop.Run(ctx, children.poll) })
	loops.Wait()
}

// Expire is a batch of the leader job that deletes flows a week after their end.
func (s *Service) Expire(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	return store.Expire(ctx, fenced)
}

// find checks no grant.
func (s *Service) find(ctx context.Context, tenant uuid.UUID, id string) (*store.Flow, error) {
	if !validID.MatchString(id) {
		return nil, ErrNotFound
	}

	flow, err := store.Find(ctx, s.env.DB, tenant, id)
	if err == nil && flow == nil {
		return nil, ErrNotFound
	}
	return flow, err
}

// findFor is find for a caller who must meet the need for every queue of the flow.
func (s *Service) findFor(
	ctx context.Context, tenant uuid.UUID, id string, need func(queue string) grant.Need,
) (*store.Flow, error) {
	flow, err := s.find(ctx, tenant, id)
	if err != nil {
		return nil, err
	}
	return flow, requireAll(ctx, flow, need)
}

func requireAll(ctx context.Context, flow *store.Flow, need func(queue string) grant.Need) error {
	for _, queue := range flow.Queues {
		if err := grant.RequireStored(ctx, need(queue)); err != nil {
			return err
		}
	}
	return nil
}
