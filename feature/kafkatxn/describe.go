package kafkatxn

import (
	"context"

	"github.com/google/uuid"

	"waggle/feature/kafkatxn/store"
)

// MaxListed bounds the results of List and Writers. Open transactions come first.
const MaxListed = 50_000

// Describe returns a transactional ID and the partitions of its open transaction, or nil if it does not exist.
func (s *Service) Describe(ctx context.Context, key Key) (*store.Transaction, []store.Staged, error) {
	if err := s.admit(ctx, key); err != nil {
		return nil, nil, err
	}
	if err := s.abortOverdue(ctx, key.Tenant); err != nil {
		return nil, nil, err
	}
	found, err := store.Find(ctx, s.env.DB, key.id())
	if err != nil || len(found) == 0 {
		return nil, nil, err
	}

	added, err := store.Added(ctx, s.env.DB, key.id())
	return found[0], added, err
}

// List returns a tenant's transactional IDs in the states. If there are producers, it returns only theirs.
func (s *Service) List(ctx context.Context, tenant uuid.UUID, states []string, producers []int64,
) ([]store.Listed, error) {
	if err := s.abortOverdue(ctx, tenant); err != nil {
		return nil, err
	}
	return store.List(ctx, s.env.DB, tenant, states, producers, MaxListed)
}

// Writers returns the transactional producers that have written to the partitions in their current epoch.
func (s *Service) Writers(ctx context.Context, tenant uuid.UUID, partitions []store.Partition) ([]store.Writer, error) {
	if err := s.abortOverdue(ctx, tenant); err != nil {
		return nil, err
	}
	return store.Writers(ctx, s.env.DB, tenant, partitions, MaxListed)
}
