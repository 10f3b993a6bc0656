package workerfilter

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/workerfilter/store"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
)

func TestWorkersThatAgreeAreStoredOnlyAfterAChange(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	ctx, conn := t.Context(), testkit.ConnectTo(t, plane.URL)
	here, peer := &Registry{DB: plane.Env.DB}, &Registry{DB: plane.Env.DB}
	own := client.GroupFilter{Topics: []string{"a"}}
	configure := func(topics ...string) {
		request := broker.ConfigureGroupRequest{Tenant: broker.DefaultTenant, Queue: "q", Group: "g", Topics: &topics}
		_, err := plane.Env.Broker.ConfigureGroup(ctx, request)
		require.NoError(t, err)
	}

	// announce acts as if all rows were due for renewal, and returns how many there are afterwards.
	announce := func(r *Registry, filter client.GroupFilter) int {
		testkit.RunSQL(t, conn, `update waggle.group_worker
			set seen_at = now() - interval '5 s', expires_at = now() + interval '1 hour'`)
		r.agreements.version = time.Time{} // skips the gap

		_, err := r.Announce(ctx, broker.DefaultTenant, "q", "g", "w", filter)
		require.NoError(t, err)
		filters, err := r.List(ctx, broker.DefaultTenant, "q", "g")
		require.NoError(t, err)
		return len(filters.Workers)
	}
	afterExpiry := func() int {
		testkit.RunSQL(t, conn, "delete from waggle.group_worker")
		for range 3 {
			announce(here, own)
		}
		testkit.RunSQL(t, conn, "delete from waggle.group_worker")
		return announce(here, own)
	}

	configure("a")
	require.Zero(t, afterExpiry())
	_, err := here.Announce(ctx, uuid.New(), "q", "g", "w", own)
	require.ErrorIs(t, err, ErrNoGroup, "another tenant")

	for _, r := range []*Registry{peer, here} {
		require.Equal(t, 1, announce(r, client.GroupFilter{}))
		require.Equal(t, 2, announce(here, own), "a conflict with another worker")
		require.Zero(t, afterExpiry())
	}

	configure("b")
	filters, err := here.Announce(ctx, broker.DefaultTenant, "q", "g", "w", own)
	require.NoError(t, err)
	require.Equal(t, []string{"b"}, filters.Stored.Topics, "at once")
	require.Equal(t, 1, afterExpiry(), "a conflict with the group")
}

func TestAGroupThatWasReadBeforeARefreshIsNotCached(t *testing.T) {
	t.Parallel()
	cache := agreements{version: time.Now()}
	cache.add(groupKey{}, &store.Group{}, cache.version.Add(-refreshGap))
	require.Empty(t, cache.groups)
}
