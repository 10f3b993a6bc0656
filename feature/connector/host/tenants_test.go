package host_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/feature/connector"
	"waggle/feature/connector/host"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
)

func TestABatchAndItsDeadLettersBelongToTheSourcesTenant(t *testing.T) {
	t.Parallel()
	plane, tenant := featuretest.New(t), uuid.New()
	const text = "sources: {s: {type: nats, tenant: %s, queue: q, servers: unused, stream: s, durable: d}}"
	file := loadFile(t, text, tenant)
	ctx, stop := context.WithCancel(t.Context())

	var storeErr error
	consume := func(ctx context.Context, _ *connector.Source, store connector.Store) error {
		defer stop()
		storeErr = store(ctx, []connector.Message{
			{ID: "a", Body: []byte("1")},
			{ID: "a", Body: []byte("2")},
			{Body: []byte("not JSON")},
			{Body: []byte("3")},
			{Body: []byte("4")},
		})
		return storeErr
	}
	file.Drivers = map[string]connector.Driver{"nats": {Consume: consume}}
	h, err := host.New(ctx, plane.Env, file, false)
	require.NoError(t, err)
	require.NoError(t, h.Start(nil)(ctx))
	require.NoError(t, storeErr)

	require.Equal(t, []string{"1", "3", "4"}, plane.Consume(t, tenant, "q"))
	var letters, foreignQueues int
	const query = `select (select count(*) from waggle.dead_letter), count(*) from waggle.queue where tenant <> $1`
	conn := testkit.ConnectTo(t, plane.URL)
	require.NoError(t, conn.QueryRow(t.Context(), query, tenant).Scan(&letters, &foreignQueues))
	require.Equal(t, 1, letters)
	require.Zero(t, foreignQueues)
}

func TestADestinationConsumesAsItsTenant(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	c, tenant := testkit.NewClient(t, server.URL), uuid.New()
	const file = "destinations: {d: {type: http, tenant: %s, queue: q, baseUrl: %q}}"
	h := newHost(t, featuretest.New(t), file, tenant, server.URL)

	ctx, stop := context.WithCancel(t.Context())
	tenants := make(chan uuid.UUID, 2) // one client for the queue and one for its retry queue
	run := h.Start(func(tenant uuid.UUID) *client.Client {
		stop()
		tenants <- tenant
		return c
	})
	require.NoError(t, run(ctx))

	require.Equal(t, tenant, <-tenants)
	require.Equal(t, tenant, <-tenants)
}
