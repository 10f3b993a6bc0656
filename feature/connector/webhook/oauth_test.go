package webhook

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
)

func TestAReceiverThatRefusesTokensCausesFewTokenRequests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var issued atomic.Int32
		auth := &connector.DestinationAuth{Type: "oauth2", OAuth: connector.OAuth{
			TokenURL:    "https://example.com/token",
			Audience:    "billing",
			ExtraParams: map[string]connector.Secret{"resource": "a&b"},
		}}
		config := &connector.Destination{BaseURL: "https://example.com", Auth: auth}
		_, send := serveHTTP2(t, config, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == "/token":
				assert.Equal(t, "billing", r.PostFormValue("audience"))
				assert.Equal(t, "a&b", r.PostFormValue("resource"))
				w.Header().Set("Content-Type", "application/json")
				_, _ = fmt.Fprintf(w, `{"access_token": "%d", "expires_in": 3600}`, issued.Add(1))
			case r.Header.Get("Authorization") != "Bearer 7":
				w.WriteHeader(http.StatusUnauthorized)
			}
		})

		for range 80 {
			require.ErrorContains(t, send(), "status 401")
			time.Sleep(250 * time.Millisecond)
		}
		require.EqualValues(t, 6, issued.Load())

		time.Sleep(time.Minute)
		require.NoError(t, send())
	})
}
