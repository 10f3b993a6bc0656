package workerfilter

import (
	"strconv"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func TestAnnouncementsAreSharedBoundedAndExpire(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	ctx, conn := t.Context(), testkit.ConnectTo(t, plane.URL)
	registry := &Registry{DB: plane.Env.DB}
	own, other := uuid.New(), uuid.New()
	for _, tenant := range []uuid.UUID{own, other} {
		request := broker.ConfigureGroupRequest{Tenant: tenant, Queue: "q", Group: "g"}
		_, err := plane.Env.Broker.ConfigureGroup(ctx, request)
		require.NoError(t, err)
	}

	announce := func(topics ...string) error {
		_, err := registry.Announce(ctx, own, "q", "g", "host\xff", client.GroupFilter{Topics: topics})
		return err
	}
	list := func(tenant uuid.UUID) []client.WorkerFilter {
		filters, err := registry.List(ctx, tenant, "q", "g")
		require.NoError(t, err)
		return filters.Workers
	}

	for _, change := range []string{"expires_at = now()", "seen_at = now() + interval '8 hours'"} {
		require.NoError(t, announce("b", "a", "b"))
		require.NoError(t, announce("a", "b"))
		require.Len(t, list(own), 1)
		require.Equal(t, []string{"a", "b"}, list(own)[0].Topics)
		require.Empty(t, list(other))

		testkit.RunSQL(t, conn, "update waggle.group_worker set "+change)
		require.Empty(t, list(own), change)
	}

	testkit.RunSQL(t, conn, "delete from waggle.group_worker")
	for i := range maxFilters + 1 {
		require.NoError(t, announce(strconv.Itoa(i)))
		testkit.RunSQL(t, conn, "update waggle.group_worker set expires_at = now() + interval '1 hour'")
	}
	rows, err := pg.ReadValue[int](ctx, registry.DB, "select count(*) from waggle.group_worker")
	require.NoError(t, err)
	require.Equal(t, maxFilters, rows)

	require.ErrorIs(t, announce("a\x00"), ErrInvalid)
	require.ErrorIs(t, announce(strings.Repeat("a", maxFilterBytes+1)), ErrInvalid)
	_, err = registry.List(ctx, uuid.New(), "q", "g")
	require.ErrorIs(t, err, ErrNoGroup)
}
