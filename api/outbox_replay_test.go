package api_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/api"
	"waggle/feature/connector"
	"waggle/feature/connector/host"
	"waggle/internal/storage/usertable"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
)

const (
	replayPath = "/api/v1/system/outboxes/{name}/replay"
	replayID   = `"replayId":"5c0e6a0e-7a0b-4a4e-9c55-0f6c4a1f2b77"`
)

// newOutboxServer returns a function that asks for a replay, and checks the response against the OpenAPI document.
// The outbox app has one sent row.
func newOutboxServer(t *testing.T) func(outbox, body string) (int, string) {
	plane := featuretest.New(t)
	table, err := usertable.New(usertable.Outbox, "", nil)
	require.NoError(t, err)
	testkit.RunSQL(t, testkit.ConnectTo(t, plane.URL),
		table.DDL()+`insert into outbox (topic, payload, state) values ('q', '1', 'sent')`)

	file := &connector.File{Outboxes: map[string]*connector.Outbox{"app": {}}}
	connectors, err := host.New(t.Context(), plane.Env, file, false)
	t.Cleanup(connectors.Close)
	require.NoError(t, err)

	registry := prometheus.NewRegistry()
	server, err := api.NewPartial(api.Settings{}, api.Parts{
		Connectors: connectors, DataPlane: plane.Env.Broker, Health: nobody{},
		Draining: func() bool { return false }, Gatherer: registry, Registerer: registry, Logger: zap.NewNop(),
	})
	require.NoError(t, err)

	return func(outbox, body string) (int, string) {
		target, w := strings.Replace(replayPath, "{name}", outbox, 1), httptest.NewRecorder()
		server.ServeHTTP(w, httptest.NewRequest(http.MethodPost, target, strings.NewReader(body)))
		require.Equal(t, "POST "+replayPath, api.RequireDescribed(t, http.MethodPost, target, w))
		return w.Code, w.Body.String()
	}
}

func TestOutboxReplaysAreAsDescribed(t *testing.T) {
	t.Parallel()
	replay := newOutboxServer(t)
	const valid = `{"topic":"q",` + replayID + `}`

	for _, c := range []struct {
		outbox, body string
		status       int
		says         string
	}{
		{"app", `{"since":"2001-01-01T00:00:00Z","until":"2999-01-01T00:00:00Z","dryRun":true}`, 200, `"matched":1`},
		{"app", valid, 200, `"replayed":1`},
		{"app", `{"topic":"q","cursor":"1:1",` + replayID + `}`, 200, `"replayed":0`},
		{"other", valid, 404, "no such outbox"},
		{connector.BuiltIn, valid, 409, "use your own table"},
	} {
		api.RequireRequestDescribed(t, http.MethodPost, replayPath, c.body)
		status, answer := replay(c.outbox, c.body)
		require.Equal(t, c.status, status, answer)
		require.Contains(t, answer, c.says)
	}
}

func TestBadOutboxReplaysAreRefusedWithTheField(t *testing.T) {
	t.Parallel()
	replay := newOutboxServer(t)

	for body, says := range map[string]string{
		`[]`:                               "object",
		`{}`:                               "select rows with",
		`{"topic":"q"}`:                    "replayId is missing",
		`{"topic":"q","replayId":"1"}`:     "replayId (a UUID)",
		`{"topics":"q","dryRun":true}`:     `unknown field "topics"`,
		`{"topic":1,"dryRun":true}`:        "topic",
		`{"topic":"\u0000","dryRun":true}`: "control characters",
		`{"since":"today","dryRun":true}`:  "RFC 3339",
		`{"ids":[],"dryRun":true}`:         "ids is empty",
		`{"ids":["x"],"dryRun":true}`:      "does not fit",
		`{"ids":[null],"dryRun":true}`:     "does not fit",
		`{"topic":"q","cursor":"1:9223372036854775808",` + replayID + `}`: "cursor is invalid",
	} {
		status, answer := replay("app", body)
		row := api.BadInput{Target: replayPath, Body: body, Says: says}
		row.Check(t, http.MethodPost, status, answer)
	}
}
