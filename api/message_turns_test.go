package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/lib/fairshare"
)

func TestMessageScansWaitForTheirTurn(t *testing.T) {
	t.Parallel()
	server := setup(t).server
	recorder := &tenantRecorder{}
	server.parts.Messages = recorder
	server.router = newRouter(server.routes())

	// reads reports whether a request reached the database.
	reads := func(ctx context.Context, path string) bool {
		recorder.tenants = nil
		server.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, path, nil))
		return len(recorder.tenants) > 0
	}
	gaveUp, cancel := context.WithCancel(t.Context())
	cancel()

	const turns = 2
	for _, path := range []string{
		"/api/v1/resources/messages?contains=x", "/api/v1/status/message?id=t&partitionId=" + uuid.NewString(),
	} {
		for range turns {
			require.NoError(t, server.looks.Acquire(gaveUp, fairshare.Caller{}))
		}
		require.False(t, reads(gaveUp, path), path)

		for range turns {
			server.looks.Release()
		}
		require.True(t, reads(t.Context(), path), path)
	}
}
