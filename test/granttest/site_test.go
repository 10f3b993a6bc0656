package granttest

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

const secret = "a signing secret of at least 32 bytes"

// site is a broker that requires credentials.
type site struct {
	url, database, admin string
}

func newSite(t testing.TB) site { return siteOn(t, pgtest.New(t, pgtest.Finalized()).URL) }

func siteOn(t testing.TB, database string) site {
	m := testkit.NewMember(t, "broker", database, "JWT_ENABLED=true", "JWT_SECRET="+secret, "--api-keys")
	m.Launch(t)
	m.AwaitListening(t)
	return site{url: m.URL, database: database, admin: sign(t, jwt.MapClaims{"sub": "admin", "role": "admin"})}
}

func sign(t testing.TB, claims jwt.MapClaims) string {
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
	require.NoError(t, err)
	return token
}

// credential returns a new API key without a role. Spaces separate the grants.
func (s site) credential(t testing.TB, grants string) string {
	key, err := json.Marshal(map[string]any{"name": uuid.NewString(), "grants": strings.Fields(grants)})
	require.NoError(t, err)
	return field(t, s.succeeds(t, s.admin, "POST api-keys "+string(key)), "secret")
}

// call sends "METHOD PATH BODY". A path without a leading slash is below /api/v1.
func (s site) call(t testing.TB, token, request string) testkit.Response {
	t.Helper()
	method, path, body := splitRequest(request)
	return testkit.Call(t, method, s.url+path, body, "Authorization", "Bearer "+token)
}

func splitRequest(request string) (method, path, body string) {
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ = strings.Cut(rest, " ")
	if !strings.HasPrefix(path, "/") {
		path = "/api/v1/" + path
	}
	return method, path, body
}

// succeeds returns the body of the response.
func (s site) succeeds(t testing.TB, token, request string) string {
	t.Helper()
	got := s.call(t, token, request)
	require.Equal(t, 2, got.Status/100, "%s: %d %s", request, got.Status, got.Body)
	require.NotContains(t, got.Body, `"success":false`, request)
	return got.Body
}

// refuses returns the grant that the refusal names.
func (s site) refuses(t testing.TB, token, request string) string {
	t.Helper()
	got := s.call(t, token, request)
	require.Equal(t, http.StatusForbidden, got.Status, "%s: %s", request, got.Body)

	var refusal struct{ Detail, Code string }
	require.NoError(t, json.Unmarshal([]byte(got.Body), &refusal))
	require.Equal(t, "missing_grant", refusal.Code, got.Body)
	return strings.TrimPrefix(refusal.Detail, "the credential lacks the grant ")
}

// field returns the first string of that name in a JSON text.
func field(t testing.TB, body, name string) string {
	t.Helper()
	match := regexp.MustCompile(`"` + name + `":"([^"]+)"`).FindStringSubmatch(body)
	require.NotNil(t, match, "%s has no %s", body, name)
	return match[1]
}

// team is a queue with one of everything. Its values replace the placeholders of requests.
type team map[string]string

func (values team) fill(text string) string {
	for name, value := range values {
		text = strings.ReplaceAll(text, "{"+name+"}", value)
	}
	return text
}

// newTeam makes a queue whose group g has a dead letter, t0, and a lease on t1. Its group jobs, with key delivery,
// waits to retry t0 and has a lease on t1. The schedule, namespace, query and ephemeral queue have the queue's name.
func (s site) newTeam(t testing.TB, queue string) team {
	values := team{"q": queue}
	do := func(request string) string { return s.succeeds(t, s.admin, values.fill(request)) }

	pushed := do(`POST push {"items":[{"queue":"{q}","partition":"p","key":"k0","transactionId":"t0","payload":0},
		{"queue":"{q}","partition":"p","key":"k1","transactionId":"t1","payload":1}]}`)
	values["message"] = field(t, pushed, "message_id")

	const pop = "GET pop/queue/{q}?subscriptionMode=all&batch=1&wait=true&consumerGroup="
	values["partition"] = field(t, do(pop+"g"), "partitionId")
	do(`POST ack {"consumerGroup":"g","partitionId":"{partition}","transactionId":"t0","status":"dlq"}`)
	values["letter"] = field(t, do("GET dlq?queue={q}"), "id")
	values["lease"] = field(t, do(pop+"g"), "leaseId")

	values["jobLease"] = field(t, do(pop+"jobs&delivery=key"), "leaseId")
	do(`POST ack {"consumerGroup":"jobs","partitionId":"{partition}","transactionId":"t0","leaseId":"{jobLease}",
		"status":"failed","delayMs":600000}`)
	values["jobLease"] = field(t, do(pop+"jobs&delivery=key"), "leaseId")

	values["query"] = field(t, do(registerQuery), "query_id")
	for _, request := range []string{writeTrace, putKey, putSchedule, pushEphemeral} {
		do(request)
	}
	do("POST timers " + timerOf("theirs"))
	return values
}

const (
	registerQuery = `POST /streams/v1/queries {"name":"{q}","source_queue":"{q}","config_hash":"h"}`
	writeTrace    = `POST traces {"consumerGroup":"g","partitionId":"{partition}","transactionId":"t0","data":1}`
	putKey        = `PUT kv/{q}/k {"value":1,"forever":true}`
	putSchedule   = `PUT schedules/{q} {"cron":"0 0 29 2 *","queue":"{q}"}`
	pushEphemeral = `POST ephemeral/push {"queue":"{q}","messages":[{"payload":1}]}`
)

func timerOf(key string) string {
	return `[{"op":"schedule","queue":"{q}","timerKey":"` + key + `","txn":"x","delayMs":600000,"payload":"MQ=="}]`
}
