package api

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/internal/lib/fairshare"
)

const noItems = `{"items":[]}`

func setupGate(t *testing.T) (*fixture, *fairshare.Gate) {
	f := setup(t, func(f *fixture) { f.settings.Tenancy, f.parts.Gate = true, fairshare.NewGate() })
	return f, f.parts.Gate
}

// watchedClient calls a function whenever the server waits for the client.
type watchedClient struct {
	http.ResponseWriter
	body  io.Reader
	watch func()
}

func (c watchedClient) Read(into []byte) (int, error) {
	c.watch()
	return c.body.Read(into)
}

func (c watchedClient) WriteHeader(int) { c.watch() }

func TestGateIsNotHeldByUploadsOrResponses(t *testing.T) {
	t.Parallel()
	paths := map[string]string{http.MethodPost: "/api/v1/push", http.MethodGet: "/api/v1/pop/queue/q"}
	for method, path := range paths {
		f, gate := setupGate(t)
		f.pops(nil, nil)
		held := 0
		count := func() { held += gate.Stats().Open }
		client := watchedClient{httptest.NewRecorder(), strings.NewReader(noItems), count}
		f.server.ServeHTTP(client, httptest.NewRequest(method, path, client))
		require.NotZero(t, gate.Stats().Entered, path)
		require.Zero(t, held, path)
	}
}

func TestGateIsSkippedByProbesAndLeaseExtensions(t *testing.T) {
	t.Parallel()
	f, gate := setupGate(t)
	f.do(http.MethodGet, "/health/live", "")
	f.do(http.MethodGet, "/api/v1/brokers", "")
	f.do(http.MethodPost, "/api/v1/pop/waits/w/end", "")
	f.server.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/api/v1/lease/l/extend", nil))
	require.Zero(t, gate.Stats().Entered)
}

func TestGateIsPassedByQuestionsForOutcomes(t *testing.T) {
	t.Parallel()
	f, gate := setupGate(t)
	f.do(http.MethodPost, "/api/v1/outcome", "")
	require.EqualValues(t, 1, gate.Stats().Entered)
}

func TestGateGivesQuietCallersBodyMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, gate := setupGate(t)
		for range 8 {
			_, err := gate.Enter(t.Context(), fairshare.Caller{Tenant: broker.DefaultTenant}, fairshare.Kind{})
			require.NoError(t, err)
		}
		push := func(tenant uuid.UUID) int {
			return f.do(http.MethodPost, "/api/v1/push", noItems, tenantHeader, tenant.String()).Code
		}

		size, flood := f.server.env.BodyMemory.Size(), f.server.env.BodyMemory.NewHold()
		require.True(t, flood.TryResize(size))
		require.Equal(t, http.StatusCreated, push(uuid.New()))
		require.GreaterOrEqual(t, push(broker.DefaultTenant), http.StatusInternalServerError)

		require.True(t, flood.ResizeWithin(size+size/web.QuietReserve, 2*size))
		require.GreaterOrEqual(t, push(uuid.New()), http.StatusInternalServerError)
	})
}
