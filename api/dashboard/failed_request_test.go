package dashboard_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/api/dashboard"
	"waggle/client"
	"waggle/internal/testkit"
)

// failingAPI is a broker's API in which one route fails. It reports each route that is called.
func (o operator) failingAPI(failing string, called func(path string)) http.Handler {
	target, err := url.Parse(o.broker.URL)
	require.NoError(o, err)
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		called(r.URL.Path)
		if r.URL.Path != failing {
			proxy.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusInternalServerError)
		_, _ = io.WriteString(w, `{"error":"injected failure"}`)
	})
}

// readFailing returns a page's text while one route fails, and the routes that the page has called.
func (o operator) readFailing(page, failing string) (text string, called map[string]bool) {
	called = map[string]bool{}
	api := o.failingAPI(failing, func(path string) { called[path] = true })

	w := httptest.NewRecorder()
	r := httptest.NewRequestWithContext(o.Context(), http.MethodGet, "/ui/"+page, nil)
	dashboard.New(dashboard.Config{API: api, Logger: zap.NewNop()}).ServeHTTP(w, r)
	return tagsAndSpaces.ReplaceAllString(w.Body.String(), " "), called
}

func TestAFailedRequestIsNotShownAsNothingOrHealthy(t *testing.T) {
	t.Parallel()
	o, _ := startOperator(t, 1)
	createEmptyLists(o)
	_, err := o.client.PutSchedule(t.Context(), client.Schedule{Name: "report", Cron: "@yearly", Queue: "reports"})
	require.NoError(t, err)

	// These routes have a fallback, which the page names.
	fallbacks := map[string]string{
		"/api/v1/status/pending":      "estimated from the last statistics pass",
		"/api/v1/status/dead-letters": "could not be counted",
		"/api/v1/status/size":         "could not be read",
	}
	for _, page := range []string{
		"", "tasks", "task?app=shop&task=mail", "jobs?app=shop&task=mail", "queues", "queue?queue=orders", "groups",
		"messages?queue=unused", "flows?queue=orders", "timers", "timers?queue=orders", "schedules",
		"schedule?name=report", "kv", "kv?namespace=settings", "ephemeral", "connectors", "audit", "cluster",
	} {
		_, routes := o.readFailing(page, "")
		for route := range routes {
			text, _ := o.readFailing(page, route)
			if fallback := fallbacks[route]; fallback != "" {
				assert.Contains(t, text, fallback, "%s without %s", page, route)
				continue
			}

			assert.Contains(t, text, "injected failure", "%s without %s", page, route)
			assert.NotRegexp(t, `Nothing needs|No \w+ found|None is|Groups 0`, text, "%s without %s", page, route)
			if strings.HasSuffix(route, "/paused") {
				assert.NotRegexp(t, `orders key (Keeping up|Idle)`, text, page)
			}
		}
	}

	api := httptest.NewServer(o.failingAPI("/api/v1/status/paused", func(string) {}))
	defer api.Close()
	process := testkit.StartProcess(t, nil, nil, "group", "list", "--url", api.URL)
	assert.Equal(t, 1, process.ExitCode(t, time.Minute))
	assert.Contains(t, process.Log.String(), "injected failure")
}
