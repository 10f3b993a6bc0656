package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/api/internal/web"
)

// Somebody who looks at numbers must not keep others from their messages.
func TestExpensiveReadsWaitForTheirTurn(t *testing.T) {
	t.Parallel()
	f := setup(t, withDatabase)
	h := f.handlers()
	f.server.router = web.NewRouter(h.routes())
	gaveUp, cancel := context.WithCancel(t.Context())
	cancel()

	// waits reports whether a request waits for a turn. One whose client has left then gets no response.
	waits := func(path string) bool {
		w := httptest.NewRecorder()
		f.server.ServeHTTP(w, httptest.NewRequestWithContext(gaveUp, http.MethodGet, path, nil))
		return w.Body.Len() == 0
	}
	holdTurn := func(meanwhile func()) {
		x, _ := f.exchange(http.MethodGet, "/")
		h.turns.Limit(func(*web.Exchange) { meanwhile() })(x)
	}

	for _, path := range []string{
		"/api/v1/resources/queues", "/api/v1/resources/messages?contains=x",
		"/api/v1/status/message?id=t&partitionId=" + uuid.NewString(),
	} {
		holdTurn(func() {
			require.False(t, waits(path), "there are two at a time: %s", path)
			holdTurn(func() {
				require.True(t, waits(path), path)
				require.Equal(t, http.StatusCreated, f.do(http.MethodPost, "/api/v1/push", noItems).Code)
			})
		})
		require.Less(t, f.do(http.MethodGet, path, "").Code, http.StatusInternalServerError, path)
	}
}
