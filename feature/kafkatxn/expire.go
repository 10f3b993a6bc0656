package kafkatxn

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"

	"waggle/feature"
	"waggle/feature/kafkatxn/store"
	"waggle/pg"
)

const (
	// IdleLifetime is how long a transactional ID outlasts its last use.
	IdleLifetime = 7 * 24 * time.Hour
	// expireTogether bounds the advisory locks of one database transaction.
	expireTogether = 64
)

// Expire is a batch of the leader's job. It aborts overdue transactions and deletes idle IDs. If there are none, it
// sends one read.
func Expire(ctx context.Context, env feature.Env, fenced *pg.Fenced) (rows int64, more bool, err error) {
	ids, err := store.Due(ctx, env.DB, nil, expireTogether, IdleLifetime)
	if err != nil || len(ids) == 0 {
		return 0, false, err
	}

	err = fenced.Do(ctx, func(ctx context.Context, tx pgx.Tx) error { return expiry(env.Logger, ids).in(ctx, tx) })
	if err != nil {
		return 0, false, err
	}
	return int64(len(ids)), len(ids) == expireTogether, nil
}

// expiry checks the IDs again under their locks.
func expiry(log *zap.Logger, ids []uuid.UUID) work {
	return func(first *pgx.Batch) func(*pgx.Batch) error {
		locked := store.Lock(first, ids, false)
		return func(second *pgx.Batch) error {
			for _, t := range locked {
				if !t.Overdue {
					continue
				}
				log.Warn("aborting a Kafka transaction that timed out or spans a failover",
					zap.String("code", "WG0931"), zap.Stringer("tenant", t.Tenant),
					zap.String("transactionalId", t.Name), zap.Duration("timeout", t.Timeout))
				fence(t, second)
				store.Save(second, t)
			}
			store.Forget(second, ids, IdleLifetime)
			return nil
		}
	}
}

// abortIfOverdue returns the result of a request. An overdue transaction is aborted before its producer is told.
func (s *Service) abortIfOverdue(ctx context.Context, key Key, result error) error {
	if !errors.Is(result, errOverdue) {
		return result
	}
	if err := s.run(ctx, expiry(s.env.Logger, []uuid.UUID{key.id()})); err != nil {
		return err
	}
	return ErrFenced
}

// abortOverdue keeps requests that read a tenant's transactions from depending on the leader.
func (s *Service) abortOverdue(ctx context.Context, tenant uuid.UUID) error {
	ids, err := store.Due(ctx, s.env.DB, &tenant, expireTogether, IdleLifetime)
	if err != nil || len(ids) == 0 {
		return err
	}
	return s.run(ctx, expiry(s.env.Logger, ids))
}
