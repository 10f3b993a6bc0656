package receipt

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"

	"waggle/feature"
	"waggle/feature/receipt/store"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

const (
	// tombstoneLifetime is how long a frozen broker may keep a request without being able to apply it.
	tombstoneLifetime = 7 * 24 * time.Hour
	// firstKnown is the first migration of 0.8.0, the release that brought receipts.
	firstKnown = migration.DeclaredSchedules
	// resolveTimeout bounds the wait for a commit in progress, and for the synchronous standbys.
	resolveTimeout = 10 * time.Second
	// checkTimeout bounds the delay of a refusal.
	checkTimeout = 2 * time.Second
)

// Outcome is what has become of a request.
type Outcome int

const (
	// Unknown means that there is no receipt, but a broker that stores none may have applied the request.
	Unknown Outcome = iota
	// Applied means that the request has committed.
	Applied
	// NotApplied means that it has not, and no longer can.
	NotApplied
)

// Service reads a cluster's receipts. It is safe for concurrent use.
type Service struct {
	db *pg.DB
	// gate only limits the rate of tombstones.
	gate *feature.Gate
}

// NewService returns a service for all tenants, because transactions do not depend on env.Tenants.
func NewService(env feature.Env) *Service {
	env.Tenants = nil
	return &Service{db: env.DB, gate: feature.NewGate(env, 0, nil)}
}

// Resolve returns the outcome of a request, with its response if it was applied, and keeps it from being applied later.
// The synchronous standbys have what it reports. It is safe to repeat. The rate limit gives a *feature.Error.
func (s *Service) Resolve(ctx context.Context, tenant uuid.UUID, r *Receipt) (Outcome, []byte, error) {
	if err := s.gate.Allow(tenant, 1); err != nil {
		return Unknown, nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	found, err := store.Resolve(ctx, s.db, r.name, store.Terms{
		Tombstone: tombstoneLifetime, FirstKnown: firstKnown, LeftWithin: lifetime,
	})
	switch {
	case err != nil:
		return Unknown, nil, fmt.Errorf("resolve outcome: %w", err)
	case len(found.Value) > 0:
		response, err := r.open(found.Value)
		return Applied, response, err
	case found.HasOlderBrokers:
		return Unknown, nil, nil
	}
	return NotApplied, nil, nil
}

// IsUsed reports whether the ID has a row. It is for a request that was refused: one that arrives twice may fail a
// condition only because it was applied before. It returns false if r is nil, or the database does not respond.
func (s *Service) IsUsed(ctx context.Context, r *Receipt) bool {
	if r == nil {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	exists, err := store.Exists(ctx, s.db, r.name)
	return err == nil && exists
}
