package feature_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature"
	"waggle/pg"
)

func requireRefusal(t *testing.T, code string, err error) {
	t.Helper()
	var refusal *feature.Error
	require.ErrorAs(t, err, &refusal)
	require.Equal(t, code, refusal.Code)
}

func TestAGateAdmitsOnlyListedTenants(t *testing.T) {
	t.Parallel()
	listed := uuid.New()
	gate := feature.NewGate(feature.Env{Tenants: []uuid.UUID{listed}, Rate: 1}, 0, nil)

	require.NoError(t, gate.Allow(listed, 1))
	requireRefusal(t, "feature_gated", gate.Allow(uuid.New(), 1))
	requireRefusal(t, "feature_gated", gate.Allow(uuid.New(), 1))
}

func TestEachTenantHasItsOwnRate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		gate, tenant := feature.NewGate(feature.Env{Rate: 10}, 0, nil), uuid.New()
		require.NoError(t, gate.Allow(tenant, 256), "the largest request passes at any rate")
		requireRefusal(t, "rate_limited", gate.Allow(tenant, 1))
		require.NoError(t, gate.Allow(uuid.New(), 1))

		time.Sleep(time.Second)
		requireRefusal(t, "rate_limited", gate.Allow(tenant, 11))
		require.NoError(t, gate.Allow(tenant, 10))
	})
}

func TestTheQuotaFollowsCommitsAndRecounts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tenant := uuid.New()
		stored := map[uuid.UUID]int64{tenant: 7}
		count := func(_ context.Context, tenant uuid.UUID) (int64, error) { return stored[tenant], nil }
		gate := feature.NewGate(feature.Env{}, 10, count)
		room := func(tenant uuid.UUID) int {
			rows, err := gate.Room(t.Context(), tenant, 1)
			require.NoError(t, err)
			return int(rows)
		}

		require.Equal(t, 3, room(tenant))
		gate.Add(tenant, 5)
		require.Zero(t, room(tenant))
		require.Equal(t, 10, room(uuid.New()))

		time.Sleep(2 * time.Second)
		require.Equal(t, 3, room(tenant), "a count that would refuse is repeated after a second")

		stored[tenant] = 10
		time.Sleep(2 * time.Second)
		require.Equal(t, 3, room(tenant))
		time.Sleep(time.Minute)
		require.Zero(t, room(tenant), "rows from peer brokers count after a minute")
	})
}

func TestATenantIsCountedOnlyIfItMayBeNearItsQuota(t *testing.T) {
	t.Parallel()
	const stored = 7
	for _, c := range []struct{ quota, most, room int64 }{
		{quota: 10_000_000, most: 2_000_000, room: 8_000_000},
		{quota: 10_000_000, most: 9_000_000, room: 10_000_000 - stored},
		{quota: 1000, most: 100, room: 1000 - stored},
	} {
		count := func(context.Context, uuid.UUID) (int64, error) { return stored, nil }
		gate := feature.NewGate(feature.Env{}, c.quota, count)
		gate.MostRows = func(context.Context, *pg.DB) (int64, error) { return c.most, nil }

		room, err := gate.Room(t.Context(), uuid.New(), 1)
		require.NoError(t, err)
		require.Equal(t, c.room, room)
	}
}
