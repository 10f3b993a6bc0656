package api_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/api"
	"waggle/internal/domain/discoverywire"
	"waggle/internal/testkit"
	"waggle/node"
	"waggle/pg/pgtest"
)

func TestDiscoveryAndOutcomesAreAsDescribed(t *testing.T) {
	t.Parallel()
	database, config := pgtest.New(t, pgtest.Finalized()), node.DefaultConfig("test")
	config.DatabaseURL, config.Listen, config.MeshOff, config.DrainDelay = database.URL, "127.0.0.1:0", true, 0
	n, err := node.New(config, zap.NewNop())
	require.NoError(t, err)
	require.NoError(t, n.Start(t.Context()))
	defer func() { require.NoError(t, n.Stop(context.Background())) }()
	mounted := httptest.NewServer(n.Handler())
	defer mounted.Close()

	expect := func(status int, method, url, path, body, id string) {
		t.Helper()
		got := testkit.Call(t, method, url+path, body, discoverywire.RequestIDHeader, id)
		require.Equal(t, status, got.Status, got.Body)

		w := httptest.NewRecorder()
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(got.Status)
		w.Body.WriteString(got.Body)
		require.NotEmpty(t, api.RequireDescribed(t, method, path, w))
	}
	expect(200, http.MethodGet, n.URL(), discoverywire.BrokersPath, "", "")
	expect(404, http.MethodGet, mounted.URL, discoverywire.BrokersPath, "", "")

	const used, unused = "the-ID-of-a-request", "the-ID-of-no-request"
	const increment = `[{"op":"incr","ns":"n","key":"k","delta":1,"forever":true}]`
	const transaction = `{"operations":[],"kv":` + increment + `}`
	expect(200, http.MethodPost, n.URL(), "/api/v1/kv", increment, used)
	for status, id := range map[int]string{500: used, 400: "short"} {
		expect(status, http.MethodPost, n.URL(), "/api/v1/kv", increment, id)
		expect(status, http.MethodPost, n.URL(), "/api/v1/transaction", transaction, id)
	}
	for status, id := range map[int]string{200: used, 204: unused, 400: "short"} {
		expect(status, http.MethodPost, n.URL(), discoverywire.OutcomePath, "", id)
	}

	testkit.RunSQL(t, testkit.ConnectTo(t, database.URL), "update waggle.broker set system_knows = 32")
	expect(409, http.MethodPost, n.URL(), discoverywire.OutcomePath, "", unused)
}
