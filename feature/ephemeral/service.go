// Package ephemeral implements bounded in-memory queues.
//
// Each partition lives on one broker, chosen by rendezvous hashing (owner.go). A Service holds only its own partitions; package api
// forwards requests and combines responses. A partition is a log with a position and leases for each group (partition.go). Only
// declarations are stored in the database, and every broker caches all of them (declare.go).
package ephemeral

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"waggle/feature"
	"waggle/internal/domain/switches"
	"waggle/internal/lib/retry"
)

const (
	maxQueues     = 1000 // per tenant
	maxPartitions = 1024 // per queue
	maxGroups     = 256  // per queue
	// idleTimeout removes unused groups and unused implicit queues.
	idleTimeout = 5 * time.Minute
	// keepConsumed is how long after their push consumed messages stay available to new groups, space permitting.
	keepConsumed = time.Minute
	reloadEvery  = 30 * time.Second
)

var (
	errDisabled = feature.Refuse(
		http.StatusServiceUnavailable,
		"ephemeral_disabled",
		"ephemeral queues are switched off; run `waggle ephemeral switch on`",
	)
	errBrokerFull = feature.Refuse(
		http.StatusServiceUnavailable,
		"ephemeral_unavailable",
		"the broker has reached --ephemeral-bytes; consume and acknowledge messages, or raise the limit",
	)
	errQueueFull = feature.Refuse(
		http.StatusTooManyRequests,
		"queue_full",
		"the push exceeds the queue's maxLength or maxBytes; consume messages or configure the queue",
	)
)

func quotaError(what string, limit int) error {
	return feature.Refuse(http.StatusForbidden, "ephemeral_quota_exceeded", "more than %d %s; reuse or delete some", limit, what)
}

// Name identifies a queue.
type Name struct {
	Tenant uuid.UUID
	Queue  string
}

// Service holds the ephemeral partitions of one broker. It is safe for concurrent use.
type Service struct {
	Cluster  Cluster
	env      feature.Env
	gate     *feature.Gate
	maxBytes int64
	epoch    string
	events   *prometheus.CounterVec
	loading  sync.Mutex // orders reloads

	mu       sync.Mutex // guards what follows, and all queues
	queues   map[Name]*queue
	counts   map[uuid.UUID]int
	declared map[Name]Options
	bytes    int64
}

// New returns a service that holds up to maxBytes.
func New(env feature.Env, cluster Cluster, maxBytes int64) *Service {
	s := &Service{
		Cluster: cluster, env: env, gate: feature.NewGate(env, 0, nil), maxBytes: maxBytes, epoch: newEpoch(),
		queues: map[Name]*queue{}, counts: map[uuid.UUID]int{},
	}
	metrics := promauto.With(env.Registerer)
	s.events = metrics.NewCounterVec(prometheus.CounterOpts{Name: "waggle_ephemeral_messages_total", Help: "Ephemeral messages pushed, delivered or dropped."}, []string{"event"})
	for _, event := range []string{"pushed", "delivered", "dropped"} {
		s.events.WithLabelValues(event)
	}
	metrics.NewGaugeFunc(prometheus.GaugeOpts{Name: "waggle_ephemeral_bytes", Help: "Memory charged to ephemeral queues."}, func() float64 { return float64(s.Status().Bytes) })
	return s
}

// Admit checks the switch, the tenant's grant and its request rate.
func (s *Service) Admit(tenant uuid.UUID) error {
	if s.env.Switches.Current().Has(switches.EphemeralDisabled) {
		return errDisabled
	}
	return s.gate.Allow(tenant, 1)
}

// open finds or creates a queue, if the broker's bytes then stay within the limit. The caller holds s.mu.
func (s *Service) open(name Name, limit int64) (*queue, error) {
	q := s.queues[name]
	if q == nil {
		if s.counts[name.Tenant] >= maxQueues && !s.evict(name.Tenant) {
			return nil, quotaError("ephemeral queues", maxQueues)
		}
		if !s.makeRoom(containerCost(name.Queue), limit) {
			return nil, errBrokerFull
		}

		name.Queue = strings.Clone(name.Queue) // it may be a slice of the whole request line
		s.bytes += containerCost(name.Queue)
		q = &queue{service: s, name: name, groups: map[string]*group{}, changed: make(chan struct{})}
		s.queues[name] = q
		s.counts[name.Tenant]++
	}
	q.used = time.Now()
	return q, nil
}

// evict removes the tenant's queues that have nothing to deliver and no long poll, which uses its queue every second.
func (s *Service) evict(tenant uuid.UUID) (evicted bool) {
	for name, q := range s.queues {
		if name.Tenant != tenant || time.Since(q.used) < 2*time.Second {
			continue
		}
		if q.reclaim(0); q.length == 0 {
			s.remove(q)
			evicted = true
		}
	}
	return evicted
}

func (s *Service) remove(q *queue) {
	q.removePartitions(func(*partition) bool { return true })
	s.bytes -= containerCost(q.name.Queue)
	for _, g := range q.groups {
		s.bytes -= g.cost()
	}

	delete(s.queues, q.name)
	if s.counts[q.name.Tenant]--; s.counts[q.name.Tenant] == 0 {
		delete(s.counts, q.name.Tenant)
	}
	q.notify()
}

// Reset drops a queue's messages and returns how many were unconsumed. With remove, it drops the queue too.
func (s *Service) Reset(name Name, remove bool) (dropped int64, existed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.queues[name]
	if q == nil {
		return 0, false
	}
	if dropped = q.removePartitions(func(*partition) bool { return true }); remove {
		s.remove(q)
	}
	return dropped, true
}

// Run frees memory and reloads the declarations until the context ends.
func (s *Service) Run(ctx context.Context) error {
	for loaded := time.Now(); retry.Sleep(ctx, time.Second) == nil; {
		if s.Status().Queues > 0 {
			s.sweep(s.Cluster.Members())
		}
		if time.Since(loaded) > reloadEvery {
			loaded = time.Now()
			_ = s.Reload(ctx) // the cached declarations stay in force during an outage
		}
	}
	return nil
}

func (s *Service) sweep(members Members) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, q := range s.queues {
		if _, declared := s.declared[name]; time.Since(q.used) > idleTimeout && (!declared || q.length == 0) {
			s.remove(q)
			continue
		}
		q.removeIdleGroups()
		q.expire()
		q.reclaim(keepConsumed)
		q.removePartitions(func(p *partition) bool { return len(p.messages) == 0 || !members.Owner(name, p.name).Self })
	}
}
