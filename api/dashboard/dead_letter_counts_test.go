package dashboard

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

func TestASlowCountOfDeadLettersDoesNotHoldUpTheQueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		counts, duration := 0, slowList
		api := func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/api/v1/resources/queues":
				_, _ = fmt.Fprint(w, `{"queues":[{"name":"orders"}]}`)
			case "/api/v1/status/dead-letters":
				counts++
				select {
				case <-time.After(duration):
					_, _ = fmt.Fprint(w, `{"queues":{"orders":7654321}}`)
				case <-r.Context().Done():
					w.WriteHeader(http.StatusServiceUnavailable)
				}
			case "/api/v1/analytics/activity":
				_, _ = fmt.Fprint(w, "[]")
			default:
				_, _ = fmt.Fprint(w, "{}")
			}
		}

		handler := New(Config{API: http.HandlerFunc(api), Logger: zap.NewNop()})
		load := func() string {
			w := httptest.NewRecorder()
			handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/ui/queues", nil))
			require.Equal(t, http.StatusOK, w.Code, w.Body.String())
			require.Contains(t, w.Body.String(), ">orders<")
			return w.Body.String()
		}

		require.Contains(t, load(), "7,654,321")
		require.Regexp(t, `(?s)dead letters as of .*7,654,321`, load())
		require.Equal(t, 1, counts, "a slow count is reused")

		time.Sleep(lagKept)
		duration = time.Hour
		require.Regexp(t, `(?s)dead letters could not be counted.*dead-letters\?queue=orders"[^>]*>\?<`, load())
	})
}
