package node_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/node"
	"waggle/pg/pgtest"
)

func TestTenantTokensSeeOnlyTheirTenant(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t).URL
	start := func(name, setting string) *testkit.Member {
		m := testkit.NewMember(
			t,
			name,
			database,
			setting,
			"JWT_ENABLED=true",
			"JWT_SECRET="+tokenSecret,
			"WAGGLE_JWT_TENANT_CLAIM=org",
			"WAGGLE_ALLOWED_HOSTS=waggle.example",
			"WAGGLE_METRICS_FLUSH=1s",
		)
		m.Launch(t)
		m.AwaitListening(t)
		testkit.Eventually(
			t,
			"the probe passes without a token",
			func() bool { return testkit.Call(t, "GET", m.URL+"/health/ready", "").Status == 200 },
		)
		return m
	}
	start("leader", "WAGGLE_TENANCY_HEADER=true")
	url := start("follower", "WAGGLE_NEVER_LEAD=true").URL
	as := func(tenant, method, path, body string) testkit.Response {
		token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"role": "admin", "org": tenant}).SignedString([]byte(tokenSecret))
		require.NoError(t, err)
		return testkit.Call(t, method, url+path, body, "Authorization", token)
	}
	owner, other := uuid.NewString(), uuid.NewString()
	require.Equal(
		t,
		201,
		as(
			owner,
			"POST",
			"/api/v1/push",
			`{"items":[{"queue":"private.queue","partition":"private","payload":"private"}]}`,
		).Status,
	)
	require.Equal(
		t,
		200,
		as(owner, "GET", "/api/v1/pop/queue/private.queue?consumerGroup=private&subscriptionMode=all", "").Status,
	)
	require.Equal(t, 200, as("*", "POST", "/api/v1/stats/refresh", "").Status)
	testkit.Eventually(t, "analytics and metrics name the queue", func() bool {
		return strings.Contains(as(owner, "GET", "/api/v1/analytics/queue-ops", "").Body, "private") &&
			strings.Contains(as("*", "GET", "/metrics/prometheus", "").Body, "private")
	})

	var spec struct{ Paths map[string]json.RawMessage }
	require.NoError(t, json.Unmarshal([]byte(as(other, "GET", "/api/v1/openapi.json", "").Body), &spec))
	require.Contains(t, spec.Paths, "/metrics/prometheus")
	delete(spec.Paths, "/api/v1/openapi.json")
	for path := range spec.Paths {
		require.NotRegexp(t, "private|"+owner, as(other, "GET", path, "").Body, path)
		require.NotRegexp(t, "private|"+owner, testkit.Call(t, "GET", url+path, "").Body, path)
	}

	const stepDown = "/api/v1/system/cluster/leader/step-down"
	require.Equal(t, 403, as(owner, "POST", stepDown, "").Status)
	testkit.Eventually(
		t,
		"the operator's request is forwarded",
		func() bool { return as("*", "POST", stepDown, "").Body == `{"steppedDown":"leader"}` },
	)
}

func TestBrowserRulesApplyToBothListeners(t *testing.T) {
	t.Parallel()
	admin := testkit.FreeAddress(t)
	c := testkit.StartCluster(t, pgtest.New(t).URL, 1, "WAGGLE_ADMIN_LISTEN="+admin,
		"WAGGLE_ALLOWED_HOSTS=localhost", "WAGGLE_ALLOWED_ORIGINS=http://localhost:3000, https://app.example/")
	pop, profiles := c[0].URL+"/api/v1/pop/queue/q", "http://"+admin+"/debug/pprof/"
	for _, row := range []struct {
		url, host, origin string
		status            int
	}{
		{pop, "localhost", "https://app.example", 204},
		{pop, "localhost", "https://other.example", 403},
		{pop, "other.example", "", 403},
		{profiles, "localhost", "", 200},
		{profiles, "localhost", "https://app.example", 403},
		{profiles, "other.example", "", 403},
	} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, row.url, nil)
		require.NoError(t, err)
		request.Host = row.host
		request.Header.Set("Origin", row.origin)
		response, err := testkit.HTTPClient.Do(request)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, row.status, response.StatusCode, row)
	}
}

func TestUnsafeAccessSettingsAreRejected(t *testing.T) {
	t.Parallel()
	config := node.DefaultConfig("test")
	config.JWT.TenantClaim, config.AllowedOrigins, config.AllowedHosts = "org", []string{"*"}, []string{"https://waggle.example"}
	err := config.Validate()
	for _, cause := range []string{"requires --jwt-enabled", "every web page", "is not a host name"} {
		require.ErrorContains(t, err, cause)
	}
}
