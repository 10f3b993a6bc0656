package worker

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

func TestOnlyAMissingFilterIsRestored(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]int64{
		`{"delivery":"key"}`:                        1,
		`{"delivery":"key","filter":"@.key"}`:       0,
		`{"delivery":"key","topics":["another.*"]}`: 0,
	} {
		var puts atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut {
				puts.Add(1)
			}
			_, _ = io.WriteString(w, `{"workers":[],"stored":`+settings+`}`)
		}))
		t.Cleanup(server.Close)

		c, err := client.New(client.Config{URLs: []string{server.URL}})
		require.NoError(t, err)
		t.Cleanup(func() { c.Close() })

		config := Config{Queue: "q", Group: "g", Filter: "@.payload > 1", Logger: slog.New(slog.DiscardHandler)}
		w := &worker{Config: config, client: c}
		w.checkFilter(t.Context())
		require.Equal(t, want, puts.Load(), settings)
	}
}
