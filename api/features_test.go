package api_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/api"
	"waggle/broker"
	"waggle/internal/testkit"
	"waggle/node"
	"waggle/pg/pgtest"
)

// featureServer is a complete broker whose responses are checked against the OpenAPI document.
type featureServer struct {
	*testing.T
	url, tenant string
	database    *pgtest.Database
}

func newFeatureServer(t *testing.T, limits node.FeatureLimits, options ...pgtest.Option) featureServer {
	t.Parallel()
	database, config := pgtest.New(t, options...), node.DefaultConfig("test")
	config.DatabaseURL, config.Listen, config.MeshOff, config.DrainDelay = database.URL, "127.0.0.1:0", true, 0
	config.Tenancy, config.TrustedProxy, config.Features = true, true, limits
	n, err := node.New(config, zap.NewNop())
	require.NoError(t, err)
	require.NoError(t, n.Start(t.Context()))
	t.Cleanup(func() { require.NoError(t, n.Stop(context.Background())) })
	return featureServer{t, n.URL(), broker.DefaultTenant.String(), database}
}

// expect sends "METHOD PATH BODY" and matches "STATUS BODY" against a pattern in which … stands for any text.
func (s featureServer) expect(request, pattern string) {
	s.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	r, err := http.NewRequest(parts[0], s.url+"/api/v1/"+parts[1], strings.NewReader(parts[2]))
	require.NoError(s, err)
	r.Header.Set("X-Queen-Tenant", s.tenant)
	r.Close = true
	response, err := http.DefaultClient.Do(r)
	require.NoError(s, err)
	defer response.Body.Close()
	w := httptest.NewRecorder()
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	_, _ = io.Copy(w, response.Body)
	got := fmt.Sprintf("%d %s", w.Code, w.Body)
	for rest, pieces := got, strings.Split(pattern, "…"); len(pieces) > 0; pieces = pieces[1:] {
		var found bool
		_, rest, found = strings.Cut(rest, pieces[0])
		require.True(s, found && got[:3] == pattern[:3], "%.300s\nwant %s\ngot  %.900s", request, pattern, got)
	}
	api.RequireDescribed(s, parts[0], "/api/v1/"+parts[1], w)
}

func TestKeyValueOperations(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	op := func(fields, pattern string) {
		t.Helper()
		s.expect(`POST kv [`+lastValues(`{"ns":"n",`+fields+`}`)+`]`, pattern)
	}
	s.expect(`PUT kv/n/a/b {"value":{"n":12345678901234567890,"s":"\u0000"},"forever":true}`, `200 …"applied":true,"key":"a/b"`)
	s.expect(`GET kv/n/a%2Fb`, `200 …"value":{"n":12345678901234567890,"s":"\u0000"},…"expiresAt":null`)
	op(`"op":"putIfAbsent","key":"a/b","value":1,"forever":true`, `200 …"op":"put","applied":false…"value":{…"reason":"exists"`)
	op(`"op":"delete","key":"a/b","expect":1`, `200 …"reason":"version"`)
	op(`"op":"put","key":"none","value":1,"forever":true,"expect":1`, `200 …"reason":"absent"`)
	op(`"op":"incr","key":"a/b","delta":1,"forever":true`, `200 …"reason":"type"`)
	op(`"op":"incr","key":"c","delta":5,"max":4,"forever":true`, `200 …"reason":"limit"`)
	op(`"op":"incr","key":"c","delta":0.1,"ttlSeconds":600`, `200 …"value":0.1,`)
	op(`"op":"incr","key":"c","delta":2e-1,"forever":true},{"ns":"n","op":"get","key":"c"`, `200 …"value":0.3,…"value":0.3,…"expiresAt":"`)
	op(`"op":"put","key":"a%","value":null,"forever":true},{"ns":"n","op":"getPrefix","prefix":"a","limit":1`, `200 …"rows":[{"key":"a%","value":null…"truncated":true,"nextAfter":"a%"`)
	op(`"op":"getPrefix","prefix":"a","after":"a%","keysOnly":true`, `200 …"rows":[{"key":"a/b","version"…"truncated":false`)
	for _, between := range []string{`"op":"get","key":"c"`, `"op":"getPrefix","prefix":"c"`} {
		op(`"op":"delete","key":"c"},{"ns":"n",`+between+`},{"ns":"n","op":"delete","key":"none","required":true`, `200 {"ok":false,"reason":"kv_precondition","failedIndex":2,"kvReason":"absent"`)
		op(`"op":"getMany","keys":["c","none"]`, `200 …"rows":[{"key":"c"…"missing":["none"]`)
	}
	s.expect(`GET resources/kv/namespaces`, `200 {"namespaces":[{"namespace":"n","keys":3}]}`)

	holder := testkit.ConnectTo(t, s.database.URL)
	testkit.RunSQL(t, holder, `begin; select from waggle.kv for key share`) // keeps the leader from removing it
	s.database.Administer(t, `update waggle.kv set expires_at = now() where key = 'c'`)
	s.expect(`GET kv/n/c`, `200 …"found":false`)
	s.expect(`POST resources/kv/list {"namespace":"n","prefix":"c","includeExpired":true}`, `200 …"expired":true…"bytes":3`)
	testkit.RunSQL(t, holder, `rollback`)
	op(`"op":"incr","key":"c","delta":1,"forever":true`, `200 …"value":1,`)
	s.expect(`DELETE kv/n/c`, `200 …"applied":true`)

	s.database.Administer(t, `insert into waggle.kv select '`+s.tenant+`', 'n', 'big' || i, ('"' || repeat('x', 65000) || '"')::bytea, i, null, now() from generate_series(100, 170) i`)
	op(`"op":"getPrefix","prefix":"big"},{"ns":"n","op":"getMany","keys":["big100"]`, `200 …"truncated":true,"nextAfter":"big163"…"rows":[],"missing":[],"truncated":true`)

	for fields, reason := range map[string]string{
		`"op":"put","key":"k","value":1`: "expiry_not_specified", `"op":"put","key":"k","value":1,"ttlSeconds":0`: "bad_ttl",
		`"op":"x"`: "unknown_op", `"op":"getPrefix"`: "prefix_required", `"op":"get","key":"\u0000"`: "bad_key", `"op":"get","key":"k","ns":"N"`: "bad_namespace",
		`"op":"get","key":"k","tenant":1`: "tenant_not_an_input", `"op":"delete","key":"k","expect":null`: "bad_expect",
		`"op":"incr","key":"k","forever":true,"delta":1e999999`: "bad_delta", `"op":"delete","key":"k"},{"ns":"n","op":"delete","key":"k"`: "duplicate_key_in_call",
		`"op":"getMany","keys":["k"` + strings.Repeat(`,"k"`, 1024) + `]`: "too_many_keys", `"op":1` + strings.Repeat(`},{`, 256): "too_many_ops",
	} {
		op(fields, `400 {"error":"kv_bad_request","reason":"kv_`+reason)
	}
	s.expect(`GET kv/n/k?x`, `400 …kv_no_query_string`)
	s.expect(`PUT kv/n/k {"key":"k"}`, `400 …kv_field_in_path`)
	s.expect(`PUT kv/n/k {"forever":true,"value":"`+strings.Repeat("x", 65535)+`"}`, `413 …payload_too_large`)
}

// timerOperation schedules a timer an hour ahead. Further fields replace the defaults.
func timerOperation(key, fields string) string {
	const defaults = `"op":"schedule","queue":"q","txn":"t","delayMs":3600000,"payload":"MQ=="`
	return lastValues(`{` + defaults + `,"timerKey":"` + key + `"` + fields + `}`)
}

// lastValues keeps the last value of each field of an object. It leaves any other text as it is.
func lastValues(object string) string {
	var fields map[string]json.RawMessage
	if json.Unmarshal([]byte(object), &fields) != nil {
		return object
	}

	var members []string
	for name, value := range fields {
		members = append(members, fmt.Sprintf("%q:%s", name, value))
	}
	return "{" + strings.Join(members, ",") + "}"
}

func compressedPayload(text string) string {
	return `,"payloadZstd":true,"payload":"` + base64.StdEncoding.EncodeToString(zstd.EncodeTo(nil, []byte(text))) + `"`
}

func TestTimerOperations(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	s.expect(`POST timers [`+timerOperation("a/1", "")+`,`+timerOperation("b", "")+`]`, `200 …"scheduled"…"scheduled"`)
	s.expect(`GET timers/q/a/1`, `200 {"found":true…"partition":"Default"…"payload":"MQ=="`)
	s.expect(`GET timers/q?limit=1`, `200 …"nextAfter":"a/1"`)
	s.expect(`GET timers/q?mode=count&prefix=a`, `200 {"count":1}`)
	s.expect(`GET timers/q?mode=count`, `400 …timers_count_`)
	s.expect(`DELETE timers/q/a%2F1`, `200 {"ok":true,"status":"cancelled"…"txn":"t"`)
	s.expect(`DELETE timers/q/a/1?txn=mine`, `200 {"ok":false,"status":"absent"…"txn":"mine"`)
	for _, status := range []string{`"rescheduled"`, `"scheduled"`} { // firing does not deduplicate
		s.expect(`POST timers [`+timerOperation("b", `,"delayMs":-5,"key":"k","headers":{"h":"v"}`+compressedPayload(`[2]`))+`]`, `200 …`+status)
		s.expect(`GET pop/queue/q?wait=true&autoAck=true`, `200 …"transactionId":"t"…"data":[2]…"headers":{"h":"v"}`)
	}
	s.expect(`GET timers/q/b`, `200 {"found":false}`)
	for fields, pattern := range map[string]string{
		`,"payload":"eA=="`: `400 …JSON value`, `,"payload":{}`: `400 …base64`, `,"payloadZstd":true`: `400 …timers_bad_payload`, `,"delayMs":"1"`: `400 …delayMs`,
		`,"delay_ms":1`: `400 …delay_ms`, `,"messageId":""`: `400 …messageId`, `,"delayMs":1e12`: `403 …timer_horizon_exceeded`,
		compressedPayload(strings.Repeat("1", 20<<20)): `413 …payload_too_large`,
	} {
		s.expect(`POST timers [`+timerOperation("k", fields)+`]`, pattern)
	}
}

func TestRidersCommitWithTheTransaction(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	transact := func(id, key, pattern string) {
		t.Helper()
		s.expect(`POST transaction {"operations":[{"type":"push","queue":"q","transactionId":"`+id+`"}],"timers":[`+timerOperation("x"+id+key, "")+
			`],"kv":[{"op":"putIfAbsent","ns":"n","key":"`+key+`","value":7,"forever":true,"required":true}]}`, pattern)
	}
	transact("1", "a", `200 …"success":true…{"index":1,"type":"kv","opIndex":0…{"index":2,"type":"timer","opIndex":0,"ok":true`)
	transact("2", "a", `200 …"reason":"kv_precondition"…"failedIndex":1,"kvReason":"exists",…"value":7`)
	transact("1", "b", `200 …"reason":"duplicate"`)
	transact("2", "b", `200 …"success":true`)
	s.expect(`GET timers/q?mode=count&prefix=x`, `200 {"count":2}`)
	s.expect(`POST transaction {"operations":[],"kv":[{"op":"get","ns":"n","key":"a"}]}`, `200 …"results":[{"index":0…"value":7`)
	s.expect(`POST transaction {"operations":[],"kv":[{"op":"getPrefix","ns":"n","prefix":"a"}]}`, `400 …kv_get_prefix_not_allowed_in_transaction`)

	s.expect(`POST system/kv-timers {}`, `400 …at least one`)
	s.expect(`POST system/kv-timers {"kv":false,"timersSchedule":false}`, `200 {"kvEnabled":false,"timersScheduleEnabled":false,"timersFireEnabled":true,"quotaTenants":1`)
	transact("3", "c", `403 …kv_disabled`)
	s.expect(`GET kv/n/a`, `503 …kv_disabled`)
	s.expect(`POST timers [`+timerOperation("k", "")+`]`, `503 …timers_disabled`)
	s.expect(`DELETE timers/q/x1a`, `200 {"ok":true`)
}

func TestScheduleRoutes(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	s.expect(`PUT schedules/s {"cron":"@yearly","timezone":"Asia/Tokyo","queue":"q","payload":[1]}`, `200 …"catchUp":"last"…-12-31T15:00:00.000Z"`)
	s.expect(`PUT schedules/s {"cron":"@yearly","queue":"q","payload":[1],"paused":true}`, `200 …"paused":true,"nextAt":null`)
	s.expect(`POST schedules/s/run`, `200 {"ok":true`)
	s.expect(`GET pop/queue/q?wait=true`, `200 …"transactionId":"schedule:s:run:…"data":[1]`)
	s.expect(`GET schedules`, `200 {"schedules":[{"name":"s"`)
	s.expect(`DELETE schedules/s`, `200 …"deleted":true`)
	s.expect(`GET schedules/s`, `404 …schedule_not_found`)
	for _, field := range []string{"cron", "timezone", "catchUp", "paused", "timeZone"} {
		s.expect(`PUT schedules/s {"cron":"@daily","queue":"q","`+field+`":"x"}`, `400 …`+field)
	}
}

func TestFeatureLimitsApplyPerTenant(t *testing.T) {
	tenants := []uuid.UUID{uuid.New(), uuid.New()}
	s := newFeatureServer(t, node.FeatureLimits{KVKeys: 1, Timers: 1, Schedules: 1, Rate: 1, Tenants: tenants}, pgtest.Finalized())
	s.expect(`GET kv/n/a`, `403 …feature_gated`)
	for _, tenant := range tenants {
		s.tenant = tenant.String()
		s.expect(`GET kv/n/a`, `200 …"found":false`)
		s.expect(`GET timers/q`, `200 {"rows":[]`)
		s.expect(`GET schedules`, `200 {"schedules":[]`)
		for _, write := range []string{`PUT kv/n/%s {"value":1,"forever":true}`, `POST timers [` + timerOperation("%s", "") + `]`, `PUT schedules/%s {"cron":"@yearly","queue":"q"}`} {
			s.expect(fmt.Sprintf(write, "a"), `200 `)
			s.expect(fmt.Sprintf(write, "b"), `403 …_quota_exceeded`)
			s.expect(fmt.Sprintf(write, "a"), `200 `)
		}
		many := `POST kv [` + strings.Repeat(`,{"op":"get","ns":"n","key":"b"}`, 200)[1:] + `]`
		s.expect(many, `200 …"found":false`)
		s.expect(many, `429 …rate_limited`)
	}
}

func TestEphemeralRoutes(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{})
	s.expect(`GET ephemeral/queues/q/depth`, `404 …"code":"ephemeral_queue_not_found"`)
	s.expect(`POST ephemeral/configure {"queue":"q","options":{"maxLength":1}}`, `201 …"maxLength":1,"policy":"reject"`)
	s.expect(`POST ephemeral/push {"queue":"q","messages":[{"payload":null}]}`, `201 {"pushed":1}`)
	s.expect(`POST ephemeral/push {"queue":"q","messages":[{"payload":2}]}`, `429 …"code":"queue_full"`)
	s.expect(`GET ephemeral/pop?queue=q`, `200 …"partition":"Default","attempts":1,"payload":null`)
	s.expect(`GET ephemeral/pop?queue=q&wait=true&timeout=10`, `200 {"queue":"q","messages":[]}`)
	s.expect(`POST ephemeral/ack {"queue":"q","acks":[{"id":"x"},{"id":"x:0:Default"}]}`, `200 …"unknown"…"stale"`)
	s.expect(`GET ephemeral/queues/q/depth`, `200 …"pending":1`)
	s.expect(`GET ephemeral/queues`, `200 …"tier":"declared","depth":1`)
	s.expect(`POST ephemeral/reset {"queue":"q"}`, `200 …"dropped":1`)
	s.expect(`DELETE ephemeral/queue/q`, `200 …"deleted":true,"declared":true`)
	for _, request := range []string{
		`POST ephemeral/push {`, `POST ephemeral/push {"queue":"q","messages":[1]}`, `GET ephemeral/pop`, `GET ephemeral/pop?queue=%00`, `GET ephemeral/pop?queue=q&batch=x`,
		`POST ephemeral/ack {"queue":"q","acks":[{"id":"x","status":"dlq"}]}`, `POST system/ephemeral {}`,
		`POST ephemeral/configure {"queue":"q","options":{"policy":1}}`,
	} {
		s.expect(request, `400 …"code":"ephemeral_bad_request"`)
	}
	s.expect(`POST system/ephemeral {"enabled":false}`, `200 {"ephemeralEnabled":false`)
	s.expect(`GET ephemeral/pop?queue=q`, `503 …ephemeral_disabled`)
}
