package clock

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/apikey"
	"waggle/feature/clock/store"
	"waggle/feature/sizelimit"
	"waggle/internal/testkit"
	"waggle/internal/testkit/faketime"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

func TestLimitsHoldAfterARealClockWasAhead(t *testing.T) {
	server := faketime.NewServer(t)
	plane := featuretest.New(t, pgtest.On(server.Server))
	ctx, tenant := t.Context(), broker.DefaultTenant
	fenced, _ := plane.Lead(t)
	limits := sizelimit.New(plane.Env)

	configure := func(t *testing.T, queue string, options map[string]any) {
		request := broker.ConfigureRequest{Tenant: tenant, Queue: queue, Options: options}
		_, err := plane.Env.Broker.Configure(ctx, request)
		require.NoError(t, err)
	}
	push := func(queue, partition string, n int) bool {
		item := broker.PushItem{Queue: queue, Partition: partition, Payload: fmt.Append(nil, n)}
		return plane.Env.Broker.Push(ctx, tenant, "", []broker.PushItem{item})[0].Status == broker.Queued
	}
	lead := func(t *testing.T) {
		_, err := fenced.Retention().Run(ctx)
		require.NoError(t, err)
		_, err = limits.Step(ctx, fenced)
		require.NoError(t, err)
	}

	t.Run("dropOldest", func(t *testing.T) {
		configure(t, "drops", map[string]any{"maxBytes": 250, "whenFull": "dropOldest"})
		server.SetClock(t, jump)
		require.True(t, push("drops", "a", 1))
		lead(t)
		server.SetClock(t, 0)
		require.True(t, push("drops", "b", 2))
		lead(t)
		require.Equal(t, []string{"2"}, plane.Consume(t, tenant, "drops"))
	})

	t.Run("reject", func(t *testing.T) {
		configure(t, "full", map[string]any{"maxBytes": 1, "retentionEnabled": true, "completedRetentionSeconds": 60})
		server.SetClock(t, jump)
		require.True(t, push("full", "a", 1))
		lead(t)
		server.SetClock(t, 0)
		lead(t)
		require.False(t, push("full", "a", 2))
		require.Len(t, plane.Consume(t, tenant, "full"), 1)

		server.SetClock(t, 2*time.Minute)
		lead(t)
		require.Eventually(t, func() bool { return push("full", "a", 3) }, 15*time.Second, 10*time.Millisecond)
	})

	t.Run("API keys", func(t *testing.T) {
		server.SetClock(t, jump)
		admin := apikey.NewAdmin(plane.Env.DB, apikey.Scope{Tenant: tenant})
		request := client.CreateAPIKeyRequest{Name: "k", Role: "admin", ExpiresInSeconds: 3600}
		key, err := admin.CreateAPIKey(ctx, request)
		require.NoError(t, err)
		require.WithinDuration(t, time.Now().Add(time.Hour), key.ExpiresAt, time.Minute)

		key, err = admin.RotateAPIKey(ctx, "k", client.RotateAPIKeyRequest{OverlapSeconds: 600})
		require.NoError(t, err)
		require.WithinDuration(t, time.Now().Add(10*time.Minute), key.OverlapEndsAt, time.Minute)
	})
}

func TestSightingsOfAClockThatWasBehindAreDiscarded(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	conn := testkit.ConnectTo(t, plane.URL)
	testkit.RunSQL(t, conn, `insert into waggle.setting (name, value) values ('clock:log:1', '{}')`)
	keptAfter := func(step store.Step) (kept bool) {
		require.NoError(t, store.Record(t.Context(), plane.Env.DB, step))
		const query = "select exists (select from waggle.setting where name = 'clock:log:1')"
		require.NoError(t, conn.QueryRow(t.Context(), query).Scan(&kept))
		return kept
	}

	require.True(t, keptAfter(store.Step{Size: -jump, Corrects: true}))
	require.True(t, keptAfter(store.Step{Size: jump}), "the clock is ahead once more")
	require.True(t, keptAfter(store.Step{Size: -jump}))
	require.False(t, keptAfter(store.Step{Size: jump}))
}
