package api

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestABrokerThatStartsLivesAndIsNotReady(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := setup(t)
		startup := NewStartup("0.1.0", func() Readiness { return Readiness{Code: "WG0001", Reason: "starting"} })
		ask := func(target string) *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			startup.ServeHTTP(w, httptest.NewRequest("GET", target, http.NoBody))
			return w
		}
		f.requireJSON(ask("/health/live"), http.StatusOK, `{"live":true}`)
		require.Equal(t, "starting", ask("/health/live").Header().Get("Waggle-Unready"))
		f.requireJSON(ask("/health/ready"), http.StatusServiceUnavailable, `{"ready":false,"code":"WG0001","reason":"starting"}`)
		f.requireJSON(ask("/health"), http.StatusServiceUnavailable,
			`{"status":"unhealthy","database":"disconnected","engine":"waggle","version":"0.1.0","code":"WG0001","reason":"starting"}`)

		began := time.Now()
		refused := ask("/status")
		require.Equal(t, startupPatience, time.Since(began))
		f.requireJSON(refused, http.StatusInternalServerError, `{"error":"pool","code":"WG0001","reason":"starting"}`)
		require.Equal(t, "1", refused.Header().Get("Retry-After"))
		ask("/status")
		require.Equal(t, startupPatience, time.Since(began), "later calls do not wait")

		startup.Finish(f.server)
		f.requireJSON(ask("/status"), http.StatusOK, `{"status":"ok","engine":"waggle"}`)
	})
}

func TestACallWaitsForTheEndOfAShortStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := setup(t)
		startup := NewStartup("0.1.0", nil)
		time.AfterFunc(startupPatience/2, func() { startup.Finish(f.server) })
		w := httptest.NewRecorder()
		startup.ServeHTTP(w, httptest.NewRequest("GET", "/status", http.NoBody))
		f.requireJSON(w, http.StatusOK, `{"status":"ok","engine":"waggle"}`)
	})
}

func TestAStartThatFailsRefusesThoseWhoWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := setup(t)
		startup := NewStartup("0.1.0", func() Readiness { return Readiness{Code: "WG0022", Reason: "too old"} })
		time.AfterFunc(startupPatience/2, startup.Abandon)
		began := time.Now()
		w := httptest.NewRecorder()
		startup.ServeHTTP(w, httptest.NewRequest("GET", "/status", http.NoBody))
		f.requireJSON(w, http.StatusInternalServerError, `{"error":"pool","code":"WG0022","reason":"too old"}`)
		require.Equal(t, startupPatience/2, time.Since(began))
	})
}
