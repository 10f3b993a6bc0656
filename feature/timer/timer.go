// Package timer delivers messages at a later time.
//
// A timer is a row. The leader fires it by appending its message and deleting the row in one transaction (fire.go), so it fires once
// even with two leaders, and a cancel either finds the row or comes too late. All times are those of the database.
//
// A push with a delay is a timer too (push.go). Unlike other timers, it is deduplicated by its transaction ID.
// So is a delayed SQS message (held.go), which never outlives its queue.
//
// Such a held timer has a key that names its queue's row. It is stored under a lock on that row, and cancelled in
// batches after a deletion commits. It fires only into that row, so the leader drops any that a deletion left behind.
package timer

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"waggle/feature"
	"waggle/feature/timer/store"
)

const (
	// pollEvery bounds the lateness of a timer whose wake is lost.
	pollEvery = time.Second
	// wakeSlack is how long a new timer may wait for a poll that is about to run anyway.
	wakeSlack = 10 * time.Millisecond
	// groupBytes bounds a shared scheduling transaction.
	groupBytes = 4 << 20
)

type (
	// Timer is a stored timer.
	Timer = store.Timer
	// ID names a timer.
	ID = store.ID
)

// Service is one broker's access to timers. It is safe for concurrent use.
type Service struct {
	Gate     *feature.Gate
	Loop     *feature.Loop
	env      feature.Env
	group    *feature.Group[*Request]
	pushes   *feature.Group[*pushRequest]
	holds    *feature.Group[*holdRequest]
	events   *prometheus.CounterVec
	lateness prometheus.Histogram
	full     fullQueues
}

// New returns a service that allows each tenant maxTimers timers.
func New(env feature.Env, maxTimers int64) *Service {
	s := &Service{env: env, Loop: feature.NewLoop("timers", pollEvery, env.Logger)}
	s.Loop.Slack = wakeSlack
	s.group = feature.NewGroup(env, groupBytes, s.storeRequests)
	s.pushes = feature.NewGroup(env, groupBytes, s.storePushes)
	s.holds = feature.NewGroup(env, groupBytes, s.storeHolds)
	s.Gate = feature.NewGate(env, maxTimers, func(ctx context.Context, tenant uuid.UUID) (int64, error) {
		return store.CountTenant(ctx, env.DB, tenant)
	})
	s.Gate.MostRows = store.MostTimers
	metrics := promauto.With(env.Registerer)
	s.events = metrics.NewCounterVec(prometheus.CounterOpts{Name: "waggle_timer_events_total", Help: "Timer operations and firing attempts, by outcome."}, []string{"event"})
	for _, event := range []string{Scheduled, Rescheduled, Cancelled, Absent, "duplicate", "fired", "failed", "dead"} {
		s.events.WithLabelValues(event)
	}
	s.lateness = metrics.NewHistogram(prometheus.HistogramOpts{
		Name: "waggle_timer_lateness_seconds", Help: "Time from when a timer was due until its message was stored.",
		Buckets: []float64{.005, .01, .025, .05, .1, .5, 1, 5, 30, 300},
	})
	return s
}

// Get returns nil if there is no such timer.
func (s *Service) Get(ctx context.Context, id ID) (*Timer, error) {
	if err := s.Gate.Allow(id.Tenant, 1); err != nil {
		return nil, err
	}
	return store.Get(ctx, s.env.DB, id)
}

// List returns up to limit timers of a queue, by key and without content.
func (s *Service) List(ctx context.Context, after ID, limit int, onlyDead bool) (timers []*Timer, truncated bool, err error) {
	if err := s.Gate.Allow(after.Tenant, 1); err != nil {
		return nil, false, err
	}
	timers, err = store.List(ctx, s.env.DB, after, limit+1, onlyDead)
	return timers[:min(len(timers), limit)], len(timers) > limit, err
}

// Summary is a page of the queues that have timers. Dead covers all queues. Each count stops at MaxCount.
type Summary struct {
	Queues    []store.Queue
	Truncated bool
	Dead      int64
}

// MaxCount bounds the cost of a Summary.
const MaxCount = store.MaxCount

// Summarize returns up to limit queues, by name.
func (s *Service) Summarize(ctx context.Context, after ID, limit int) (Summary, error) {
	if err := s.Gate.Allow(after.Tenant, 1); err != nil {
		return Summary{}, err
	}
	queues, err := store.Queues(ctx, s.env.DB, after, limit+1)
	if err != nil {
		return Summary{}, err
	}
	dead, err := store.CountDead(ctx, s.env.DB, after.Tenant)
	return Summary{queues[:min(len(queues), limit)], len(queues) > limit, dead}, err
}

// Count counts the timers of a queue whose keys have the prefix.
func (s *Service) Count(ctx context.Context, prefix ID) (int64, error) {
	if err := s.Gate.Allow(prefix.Tenant, 1); err != nil {
		return 0, err
	}
	return store.Count(ctx, s.env.DB, prefix)
}
