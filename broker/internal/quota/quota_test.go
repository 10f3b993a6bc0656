package quota

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/pg"
)

// The first calls of a tenant race with its count, and with the eviction of counts.
func TestATenantBelowItsLimitsIsNeverRefused(t *testing.T) {
	count := func(context.Context, uuid.UUID) (pg.TenantCounts, error) { return pg.TenantCounts{}, nil }
	l := New(pg.TenantCounts{Queues: 100}, count, time.Minute)

	tenants := make([]uuid.UUID, 5*maxCountings)
	for i := range tenants {
		tenants[i] = uuid.New()
	}

	var refused atomic.Int64
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			for _, tenant := range tenants {
				if l.Admit(t.Context(), tenant, pg.TenantCounts{Queues: 1}) != nil {
					refused.Add(1)
				}
			}
		})
	}
	callers.Wait()

	require.Zero(t, refused.Load())
}

func TestEachTenantIsRefusedAtEachLimit(t *testing.T) {
	count := func(context.Context, uuid.UUID) (pg.TenantCounts, error) { return pg.TenantCounts{}, nil }
	synctest.Test(t, func(t *testing.T) {
		l := New(pg.TenantCounts{Queues: 1, Partitions: 1, Groups: 1}, count, time.Minute)
		for _, one := range []pg.TenantCounts{{Queues: 1}, {Partitions: 1}, {Groups: 1}} {
			tenant := uuid.New()
			require.NoError(t, l.Admit(t.Context(), tenant, one))
			require.ErrorIs(t, l.Admit(t.Context(), tenant, one), ErrExceeded)
			require.NoError(t, l.Admit(t.Context(), uuid.New(), one))

			time.Sleep(2 * refusalFor)
			require.NoError(t, l.Admit(t.Context(), tenant, one), "a new count finds that it was deleted")
		}
	})
}

func TestOnlyATenantFarBelowItsLimitHasRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stored atomic.Int64
		count := func(context.Context, uuid.UUID) (pg.TenantCounts, error) {
			return pg.TenantCounts{Partitions: stored.Load()}, nil
		}
		l := New(pg.TenantCounts{Partitions: ampleRoom + 2}, count, time.Minute)

		here, elsewhere := uuid.New(), uuid.New()
		for _, tenant := range []uuid.UUID{here, elsewhere} {
			require.False(t, l.HasRoom(tenant), "it has not been counted")
			require.NoError(t, l.Admit(t.Context(), tenant, pg.TenantCounts{}))
			require.True(t, l.HasRoom(tenant))
		}

		l.Created(here, 3)
		require.False(t, l.HasRoom(here))

		stored.Store(3) // by another broker
		time.Sleep(2 * countFor)
		l.Created(elsewhere, 1)
		synctest.Wait()
		require.False(t, l.HasRoom(elsewhere))
	})
}
