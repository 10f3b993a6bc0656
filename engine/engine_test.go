package engine_test

import (
	"net/http"
	"net/http/httptest"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/engine"
	"waggle/internal/testkit"
	"waggle/internal/testkit/examplebroker"
	"waggle/node"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestMain(m *testing.M) { testkit.Main(examplebroker.Tests{M: m}) }

func TestLifecycle(t *testing.T) {
	ctx, database := t.Context(), pgtest.New(t, pgtest.Empty())
	config := engine.Config{DatabaseURL: database.URL, Configure: func(c *node.Config) { c.ApplySchema, c.JWTEnabled, c.JWT.Secret = false, true, "a long secret" }}
	_, err := engine.Open(ctx, config)
	require.ErrorAs(t, err, new(*schema.GateError))
	_, err = engine.Migrate(ctx, database.URL)
	require.NoError(t, err)
	_, err = engine.Finalize(ctx, database.URL)
	require.NoError(t, err)

	e, err := engine.Open(ctx, config)
	require.NoError(t, err)
	require.Empty(t, e.URL())
	status, err := engine.SchemaStatus(ctx, database.URL)
	require.NoError(t, err)
	require.Equal(t, schema.BuildKnows, status.Database.Current)
	require.Len(t, status.Brokers, 1)

	_, err = e.Client().Queues(ctx)
	require.NoError(t, err, "the application needs no token")
	for path, want := range map[string]int{"/mq/health": http.StatusOK, "/mq/api/v1/resources/queues": http.StatusUnauthorized} {
		w := httptest.NewRecorder()
		http.StripPrefix("/mq", e.Handler()).ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		require.Equal(t, want, w.Code)
	}

	database.Administer(t, `update waggle.gate set system_floor = 1000`)
	<-e.Done()
	require.ErrorAs(t, e.Close(ctx), new(*schema.GateError))
	require.ErrorIs(t, client.NewStream[int](e.Client(), "q").Send(ctx, 1), client.ErrClosed)
	_, err = e.Client().Transact(ctx, client.Transaction{})
	require.Equal(t, client.ErrClosed, err)
	_, pattern := http.DefaultServeMux.Handler(httptest.NewRequest(http.MethodGet, "/debug/pprof/", nil))
	require.Empty(t, pattern)
}

func TestTheSDKLinksNoBroker(t *testing.T) {
	linked, err := exec.Command("go", "list", "-deps", "waggle/client/worker").Output()
	require.NoError(t, err)
	require.Contains(t, string(linked), "waggle/client\n")
	require.NotRegexp(t, `waggle/(broker|pg)|pgx`, string(linked))
}

// The command supplies these to node, so that applications that embed a broker do not link them.
func TestTheEngineLinksNoDashboardOrConnectorDriver(t *testing.T) {
	linked, err := exec.Command("go", "list", "-deps", "waggle/engine").Output()
	require.NoError(t, err)
	require.Contains(t, string(linked), "waggle/node\n")
	require.NotRegexp(t, `api/(dashboard|sqs)|aws-sdk-go|smithy-go|franz-go|nats-io|amqp091`, string(linked))
}
