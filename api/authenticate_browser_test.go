package api

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/lib/browser"
)

func TestCrossOriginRequestsCannotChangeState(t *testing.T) {
	t.Parallel()
	eachEndpoint(setup(t), func(t *testing.T, e endpoint) {
		e.expect(t, 200, "")
		e.expect(t, 200, "", "Sec-Fetch-Mode", "cors") // fetch in Node.js
		e.expect(t, 200, "", "Sec-Fetch-Site", "none")
		e.expect(t, 200, "", "Sec-Fetch-Site", "same-origin", "Origin", "https://proxy.example")
		e.expect(t, 200, "", "Origin", "http://example.com")
		status, body := 403, "origin_not_allowed"
		mayPop := strings.Contains(e.path, "/v1/pop") || strings.HasPrefix(e.path, "/api/v1/ephemeral/")
		if (e.method == http.MethodGet || e.method == http.MethodHead) && !mayPop {
			status, body = 200, ""
		}
		for _, headers := range [][]string{
			{"Origin", "https://other.example", "Sec-Fetch-Site", "cross-site"},
			{"Sec-Fetch-Site", "cross-site"},
			{"Sec-Fetch-Site", "same-site"},
			{"Origin", "http://example.com:3000"},
			{"Origin", "null"},
		} {
			require.Empty(t, e.expect(t, status, body, headers...).Get("Access-Control-Allow-Origin"))
		}
	})
}

func TestAllowedOriginGetsCORSHeaders(t *testing.T) {
	t.Parallel()
	const origin = "https://app.example"
	f := setup(t, guarded)
	var err error
	f.server.access.origins, err = browser.ParseOrigins([]string{origin})
	require.NoError(t, err)

	e := endpoint{server: f.server, method: http.MethodOptions, path: "/api/v1/push"}
	header := e.expect(t, 204, "", "Origin", origin, "Access-Control-Request-Method", "POST")
	require.Equal(t, origin, header.Get("Access-Control-Allow-Origin"))
	require.Equal(t, "Authorization, *", header.Get("Access-Control-Allow-Headers"))
	header = e.expect(t, 403, "--allowed-origins", "Origin", origin+".example", "Access-Control-Request-Method", "POST")
	require.Empty(t, header.Get("Access-Control-Allow-Origin"))
	require.Equal(t, "Origin", header.Get("Vary"))
	require.EqualValues(t, 1, f.counter("waggle_http_refused_total", "reason", "origin_not_allowed"))

	e.method = http.MethodPost
	header = e.expect(t, 401, "Authentication required", "Origin", origin, "Sec-Fetch-Site", "cross-site")
	require.Equal(t, origin, header.Get("Access-Control-Allow-Origin"))
	require.Empty(t, header.Get("Access-Control-Allow-Credentials"))
}

func TestUnlistedHostReachesOnlyHealthProbes(t *testing.T) {
	t.Parallel()
	f := setup(t)
	var err error
	f.server.access.hosts, err = browser.ParseHosts([]string{"localhost"})
	require.NoError(t, err)
	eachEndpoint(f, func(t *testing.T, e endpoint) {
		if strings.HasPrefix(e.path, "/health") {
			e.expect(t, 200, "")
		} else {
			e.expect(t, 403, "host_not_allowed")
		}
		e.path = "http://localhost:6632" + e.path
		e.expect(t, 200, "")
	})
}
