package api_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/internal/testkit"
	"waggle/node"
	"waggle/pg/pgtest"
)

const ownerSecret = "a secret for the tests of timer owners, and long enough"

// bearer sends requests with one token.
type bearer struct {
	*testing.T
	url, token string
}

// startWithTokens starts a broker that requires tokens, and returns a function that signs them.
func startWithTokens(t *testing.T) func(subject string, roles ...string) bearer {
	config := node.DefaultConfig("test")
	config.DatabaseURL = pgtest.New(t, pgtest.Finalized()).URL
	config.Listen, config.MeshOff, config.DrainDelay = "127.0.0.1:0", true, 0
	config.JWTEnabled, config.JWT.Secret = true, ownerSecret
	n, err := node.New(config, zap.NewNop())
	require.NoError(t, err)
	require.NoError(t, n.Start(t.Context()))
	t.Cleanup(func() { require.NoError(t, n.Stop(context.Background())) })

	return func(subject string, roles ...string) bearer {
		claims := jwt.MapClaims{"sub": subject, "roles": roles}
		token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(ownerSecret))
		require.NoError(t, err)
		return bearer{t, n.URL() + "/api/v1/", token}
	}
}

// call requires the status and returns the body.
func (b bearer) call(status int, method, path, body string) string {
	b.Helper()
	got := testkit.Call(b.T, method, b.url+path, body, "Authorization", b.token)
	require.Equal(b, status, got.Status, "%s %s: %s", method, path, got.Body)
	return got.Body
}

func (b bearer) timers(status int, operations string) string {
	b.Helper()
	return b.call(status, http.MethodPost, "timers", "["+operations+"]")
}

func scheduling(key, transactionID string) string {
	const format = `{"op":"schedule","queue":"q","timerKey":%q,"txn":%q,"delayMs":3600000,"payload":"e30="}`
	return fmt.Sprintf(format, key, transactionID)
}

func cancelling(key string) string {
	return fmt.Sprintf(`{"op":"cancel","queue":"q","timerKey":%q}`, key)
}

func TestAWriteOnlyTokenReachesOnlyItsOwnTimers(t *testing.T) {
	t.Parallel()
	as := startWithTokens(t)
	alice, operator := as("alice", "write-only"), as("operator", "read-write")
	absent := alice.timers(200, cancelling("a"))
	alice.timers(200, scheduling("a", "private"))
	stored := operator.call(200, http.MethodGet, "timers/q/a", "")

	others := []bearer{as("bob", "write-only"), as("", "write-only"), as("carol", "write-only", "read-only")}
	for _, blind := range others[:2] {
		require.Equal(t, absent, blind.timers(200, cancelling("a")))
	}
	require.Contains(t, others[2].timers(403, cancelling("a")), `"timer_not_owned"`)

	for _, other := range others {
		refusal := other.timers(403, scheduling("new", "new")+","+scheduling("a", "replaced"))
		require.Contains(t, refusal, `"timer_not_owned"`)
		require.NotRegexp(t, "alice|private", refusal)

		other.call(403, http.MethodDelete, "timers/q/a", "")
		other.call(403, http.MethodPost, "transaction", `{"operations":[],"timers":[`+cancelling("a")+`]}`)

		other.timers(200, scheduling("own", "first"))
		require.Contains(t, other.timers(200, scheduling("own", "second")), `"rescheduled"`)
		require.Contains(t, other.timers(200, cancelling("own")), `"txn":"second"`)
	}
	require.Equal(t, stored, operator.call(200, http.MethodGet, "timers/q/a", ""))
	require.JSONEq(t, `{"found":false}`, operator.call(200, http.MethodGet, "timers/q/new", ""))

	require.Contains(t, operator.timers(200, scheduling("a", "replaced")), `"rescheduled"`)
	alice.timers(200, scheduling("b", "b"))
	require.Contains(t, operator.timers(200, cancelling("b")), `"cancelled"`)

	for _, request := range [][2]string{
		{"GET", "timers/q"},
		{"GET", "timers/q/a"},
		{"GET", "resources/timers"},
		{"GET", "schedules"},
		{"GET", "schedules/s"},
		{"PUT", "schedules/s"},
		{"DELETE", "schedules/s"},
		{"POST", "schedules/s/run"},
		{"POST", "kv"},
		{"GET", "kv/n/k"},
		{"PUT", "kv/n/k"},
		{"DELETE", "kv/n/k"},
		{"POST", "resources/kv/list"},
		{"GET", "resources/kv/namespaces"},
	} {
		alice.call(403, request[0], request[1], "")
	}
}

func TestErrorTextsOmitKeysAndValues(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	const write = `{"op":"putIfAbsent","ns":"n","key":"private","value":"private","forever":true,"required":true}`
	s.expect(`POST kv [`+write+`]`, `200 …"applied":true`)

	s.expect(`POST transaction {"operations":[],"kv":[`+write+`]}`, `200 …"reason":"kv_precondition",`+
		`"error":"kv operation 0: required write was not applied (exists); nothing was changed",`+
		`…"failedIndex":0,"kvReason":"exists","version":…"value":"private"`)
	s.expect(`POST kv [`+write+`,`+write+`]`,
		`400 …"detail":"kv operation 1: its key is written twice; send one write per key"`)
	s.expect(`POST timers [`+cancelling("private")+`,`+cancelling("private")+`]`,
		`400 …"detail":"timers operation 1: its timerKey appears twice; send one operation per timer"`)
}
