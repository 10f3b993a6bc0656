package worker

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

func TestAFilterConflictIsLoggedOnceWithAnOlderBroker(t *testing.T) {
	t.Parallel()
	routes := http.NewServeMux()
	routes.HandleFunc("/api/v1/consumer-groups/", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"delivery":"key","topics":["a","b"]}`)
	})
	routes.HandleFunc("/api/v1/resources/worker-filters", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"stored":{"topics":["a","b"]},"workers":[]}`) // 0.7.0 ignores the join
	})
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	c, err := client.New(client.Config{URLs: []string{server.URL}})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })

	for topics, want := range map[string]int{"": 0, "b a": 0, "a": 1} {
		var log strings.Builder
		config := Config{Queue: "q", Topics: strings.Fields(topics), Logger: slog.New(slog.NewTextHandler(&log, nil))}
		w := &worker{Config: config, client: c}
		require.NoError(t, w.declareFilter(t.Context()))
		w.checkFilter(t.Context())
		w.checkFilter(t.Context())

		require.Equal(t, want, strings.Count(log.String(), "replaced the group's filter"), topics)
		require.Equal(t, want, strings.Count(log.String(), "filter conflict"), topics)
	}
}
