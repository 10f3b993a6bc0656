// Package kv implements the key-value store.
//
// A request that writes locks all its keys in sorted order, evaluates its operations in memory, and stores the changed rows with the
// commit. Concurrent requests share that transaction. A request that only reads keys uses one snapshot and no locks. Nothing is cached,
// so operations on keys are linearizable across brokers. Prefix scans lock nothing.
package kv

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"waggle/feature"
	"waggle/feature/kv/store"
	"waggle/feature/receipt"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/switches"
	"waggle/pg"
)

// groupKeys bounds the keys of a shared transaction.
const groupKeys = 256

// ErrDisabled refuses all operations while the store is switched off.
var ErrDisabled = feature.Refuse(http.StatusServiceUnavailable, "kv_disabled", "the key-value store is switched off; run `waggle kv switch on`")

// Service is one broker's access to the store. It is safe for concurrent use.
type Service struct {
	Gate       *feature.Gate
	env        feature.Env
	group      *feature.Group[*Request]
	operations *prometheus.CounterVec
}

// New returns a store that allows each tenant maxKeys keys.
func New(env feature.Env, maxKeys int64) *Service {
	s := &Service{env: env, group: feature.NewGroup(env, groupKeys, lockAndApply)}
	s.Gate = feature.NewGate(env, maxKeys, func(ctx context.Context, tenant uuid.UUID) (int64, error) { return store.Count(ctx, env.DB, tenant) })
	s.Gate.MostRows = store.MostKeys
	s.operations = promauto.With(env.Registerer).NewCounterVec(
		prometheus.CounterOpts{Name: "waggle_kv_operations_total", Help: "Completed key-value operations."}, []string{"op"},
	)
	for _, kind := range []Kind{Get, GetMany, GetPrefix, Put, Delete, Incr} {
		s.operations.WithLabelValues(string(kind))
	}
	return s
}

// Prepare admits the operations. The request is a broker.Rider.
func (s *Service) Prepare(ctx context.Context, tenant uuid.UUID, operations []Operation) (r *Request, err error) {
	for i := range operations {
		if err := grant.Require(ctx, grant.ToUseKV(operations[i].Namespace)); err != nil {
			return nil, err
		}
	}

	if s.env.Switches.Current().Has(switches.KVDisabled) {
		return nil, ErrDisabled
	}
	if err := s.Gate.Allow(tenant, len(operations)); err != nil {
		return nil, err
	}
	r = &Request{service: s, tenant: tenant, Operations: operations}
	for i := range operations {
		r.scans = r.scans || operations[i].Kind == GetPrefix
		if r.keys += len(operations[i].Keys); operations[i].Kind.Writes() {
			r.writes++
		}
	}
	r.room, err = s.Gate.Room(ctx, tenant, r.writes)
	return r, err
}

// Do runs the operations atomically. A required write that does not apply gives a *PreconditionError.
func (s *Service) Do(ctx context.Context, tenant uuid.UUID, operations []Operation) ([]Result, error) {
	return s.DoWithReceipt(ctx, tenant, operations, nil)
}

// Seal turns the results of a request into its receipt. It runs in each attempt, on any goroutine, while keys are
// locked.
type Seal func([]Result) receipt.Sealed

// DoWithReceipt is Do, but commits a receipt with the writes, unless seal is nil. A request that only reads, or is
// refused, stores none. Its errors include receipt.ErrUsed.
func (s *Service) DoWithReceipt(
	ctx context.Context, tenant uuid.UUID, operations []Operation, seal Seal,
) ([]Result, error) {
	r, err := s.Prepare(ctx, tenant, operations)
	if err != nil {
		return nil, err
	}

	r.seal = seal
	switch {
	case r.writes == 0:
		err = r.read(ctx)
	case r.scans:
		err = s.group.CommitAlone(ctx, r)
	default:
		err = s.group.Commit(ctx, r, r.keys)
	}
	if err = cmp.Or(err, r.Refusal); err != nil {
		return nil, err
	}
	r.Committed()
	return r.Results, nil
}

// Namespaces lists the tenant's namespaces.
func (s *Service) Namespaces(ctx context.Context, tenant uuid.UUID) ([]store.Namespace, error) {
	if _, err := s.Prepare(ctx, tenant, nil); err != nil {
		return nil, err
	}
	namespaces, err := store.Namespaces(ctx, s.env.DB, tenant)
	access := grant.From(ctx)
	hidden := func(namespace store.Namespace) bool { return !access.Allows(grant.ToUseKV(namespace.Name)) }
	return slices.DeleteFunc(namespaces, hidden), err
}

// Expire is the leader job that removes expired rows.
func (s *Service) Expire(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	return store.Expire(ctx, fenced)
}
