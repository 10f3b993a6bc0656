package host_test

import (
	"bytes"
	"compress/gzip"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/connector/inbound"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

const formType = "application/x-www-form-urlencoded"

func gzipped(t *testing.T, text string) string {
	var compressed bytes.Buffer
	writer := gzip.NewWriter(&compressed)
	_, err := io.WriteString(writer, text)
	require.NoError(t, err)
	require.NoError(t, writer.Close())
	return compressed.String()
}

// hexSignature signs with the secret s3cret.
func hexSignature(content string) string {
	mac := hmac.New(sha256.New, []byte("s3cret"))
	mac.Write([]byte(content))
	return fmt.Sprintf("%x", mac.Sum(nil))
}

// requestTo returns a request with headers that are given as names and values.
func requestTo(source, body string, headers ...string) inbound.Request {
	header := http.Header{}
	for i := 0; i < len(headers); i += 2 {
		header.Set(headers[i], headers[i+1])
	}
	return inbound.Request{Source: source, Header: header, Body: []byte(body)}
}

func requireRefusal(t *testing.T, err error, status int, detail string) {
	t.Helper()
	var refusal *feature.Error
	require.ErrorAs(t, err, &refusal)
	require.Contains(t, refusal.Detail, detail)
	require.Equal(t, status, refusal.Status)
}

func TestEncodedBodiesAreVerifiedAsSent(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	h := newHost(t, plane, `
sources:
  s: {type: http, queue: q, maxBodyBytes: 1KiB, idempotencyKeyPath: $.id, auth: {type: hmac, secret: s3cret}}`)
	send := func(body, signed string, headers ...string) error {
		_, err := h.Accept(t.Context(), requestTo("s", body, append(headers, "X-Signature", hexSignature(signed))...))
		return err
	}

	for _, test := range []struct{ body, encoding, contentType string }{
		{gzipped(t, `{"id":1}`), "gzip", ""},
		{"id=2&tag=a&tag=b", "", formType},
		{gzipped(t, "payload="+url.QueryEscape(`{"id": 3}`)), "gzip", formType},
		{`{"id":"4=4"}`, "", formType},
		{`{"id":5}`, "gzip", ""},
		{`{"id":6}`, "utf-8", ""},
	} {
		err := send(test.body, test.body, "Content-Encoding", test.encoding, "Content-Type", test.contentType)
		require.NoError(t, err)
	}

	bomb, cut := gzipped(t, `{"id":7}`+strings.Repeat(" ", 1024)), gzipped(t, `{"id":8}`)[:20]
	requireRefusal(t, send(gzipped(t, `{"id":9}`), `{"id":9}`, "Content-Encoding", "gzip"), 401, "signature")
	requireRefusal(t, send(bomb, "other", "Content-Encoding", "gzip"), 401, "signature")
	requireRefusal(t, send(bomb, bomb, "Content-Encoding", "gzip"), 413, "decompressed body exceeds 1024")
	requireRefusal(t, send(cut, cut, "Content-Encoding", "gzip"), 400, "not valid gzip")
	requireRefusal(t, send("\x0b\x03", "\x0b\x03", "Content-Encoding", "br"), 415, "with gzip")
	requireRefusal(t, send("id=%", "id=%", "Content-Type", formType), 400, "not a valid form")

	want := []string{`{"id":1}`, `{"id":"2","tag":["a","b"]}`, `{"id": 3}`, `{"id":"4=4"}`, `{"id":5}`, `{"id":6}`}
	require.Equal(t, want, plane.Consume(t, broker.DefaultTenant, "q"))
}

func TestASourceForAnyPayloadOnlyDecompresses(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	h := newHost(t, plane, `
sources:
  any: {type: http, queue: q, payloads: any}
  raw: {type: http, queue: q, payloads: any, storeHeaders: [content-encoding]}`)

	compressed := gzipped(t, "a=1")
	for i, test := range [][3]string{{"any", "gzip", compressed}, {"any", "br", "\x0b"}, {"raw", "gzip", compressed}} {
		headers := []string{"Content-Encoding", test[1], "Content-Type", formType, "Idempotency-Key", fmt.Sprint(i)}
		_, err := h.Accept(t.Context(), requestTo(test[0], test[2], headers...))
		require.NoError(t, err)
	}
	require.Equal(t, []string{"a=1", "\x0b", compressed}, plane.Consume(t, broker.DefaultTenant, "q"))
}

func TestSourcesAnswerOverHTTP(t *testing.T) {
	t.Parallel()
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, testkit.ConnectorsFile(t, `
sources:
  batch: {type: http, queue: q, splitPath: "$[*]", idempotencyKeyPath: $.id, maxBodyBytes: 100}
  picky: {type: http, queue: q, filter: {require: [{header: X-Event, equals: push}]}}
  slow: {type: http, queue: q, rateLimit: {requestsPerMinute: 0.01}, auth: {type: api-key, key: k}}
  slack: {type: http, queue: q, auth: {type: slack, secret: s3cret}}`))[0]
	post := func(source, body string, headers ...string) testkit.Response {
		return testkit.Call(t, http.MethodPost, m.URL+"/inbox/"+source, body, headers...)
	}
	expect := func(got testkit.Response, status int, body string) {
		t.Helper()
		require.Equal(t, body, got.Body)
		require.Equal(t, status, got.Status)
	}

	expect(post("batch", gzipped(t, `[{"id":1},{"id":1},{}]`), "Content-Encoding", "gzip"), 202,
		`{"status":"stored","counts":{"stored":1,"duplicates":1,"buffered":0,"filtered":0,"rejected":1}}`)
	require.Equal(t, 200, post("batch", "[]"+strings.Repeat(" ", 98)).Status)
	require.Equal(t, 413, post("batch", "[]"+strings.Repeat(" ", 99)).Status)

	expect(post("picky", "not even JSON", "X-Event", "star"), 202, `{"status":"filtered"}`)
	expect(post("picky", "1", "X-Event", "push", "Idempotency-Key", "a"), 202, `{"status":"stored"}`)
	require.EqualValues(t, 1, m.Metric(t, `waggle_connector_filtered_total{kind="source",name="picky"}`))
	list := testkit.StartProcess(t, []string{"WAGGLE_URL=" + m.URL}, nil, "connector", "list")
	require.Zero(t, list.ExitCode(t, testkit.Timeout))
	require.Regexp(t, `DUPLICATES +FILTERED(?s:.*)picky +http +q +1 +0 +1 `, list.Log.String())

	require.Equal(t, 401, post("slow", "1", "X-API-Key", "wrong").Status)
	require.Equal(t, 202, post("slow", "1", "X-API-Key", "k", "Idempotency-Key", "a").Status)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, m.URL+"/inbox/slow", nil)
	require.NoError(t, err)
	request.Header.Set("X-API-Key", "k")
	limited, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	require.NoError(t, limited.Body.Close())
	require.Equal(t, 429, limited.StatusCode)
	require.Regexp(t, `^(6000|5\d\d\d)$`, limited.Header.Get("Retry-After"))

	slack := func(body, contentType string) testkit.Response {
		now := fmt.Sprint(time.Now().Unix())
		return post("slack", body, "Content-Type", contentType,
			"X-Slack-Request-Timestamp", now, "X-Slack-Signature", "v0="+hexSignature("v0:"+now+":"+body))
	}
	expect(slack(`{"type":"url_verification","challenge":"abc"}`, "application/json"), 200, "abc")
	expect(slack("command=%2Fdeploy&text=now", formType), 200, "")
	require.EqualValues(t, 1, m.Metric(t, `waggle_connector_messages_total{kind="source",name="slack"}`))
}

func TestTheLargestBodyIsSpooledStoredAndDelivered(t *testing.T) {
	t.Parallel()
	delivered := make(chan [sha256.Size]byte, 8)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a short body has another digest
		delivered <- sha256.Sum256(body)
	}))
	t.Cleanup(receiver.Close)

	// With the idle destinations, each has less memory than the message needs.
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, "WAGGLE_SPOOL_DIR="+t.TempDir(),
		testkit.ConnectorsFile(t, `
sources: {s: {type: http, queue: q, maxBodyBytes: 25MiB}}
destinations:
  d: {type: http, queue: q, baseUrl: %[1]q}
  idle1: {type: http, queue: idle, baseUrl: %[1]q}
  idle2: {type: http, queue: idle, baseUrl: %[1]q}`, receiver.URL))[0]

	body := largeJSON(25 << 20)
	post := func(body, key string) testkit.Response {
		return testkit.Call(t, http.MethodPost, m.URL+"/inbox/s", body, "Idempotency-Key", key)
	}
	maintain := func(on bool) {
		got := testkit.Call(t, http.MethodPost, m.URL+"/api/v1/system/maintenance", fmt.Sprintf(`{"enabled":%t}`, on))
		require.Equal(t, 200, got.Status, got.Body)
	}
	awaitDelivery := func() {
		testkit.Eventually(t, "the body is delivered", func() bool { return len(delivered) > 0 })
		require.Equal(t, sha256.Sum256([]byte(body)), <-delivered)
	}

	maintain(true)
	require.Equal(t, `{"status":"buffered"}`, post(body, "spooled").Body)
	maintain(false)
	awaitDelivery()

	popped := testkit.ReceiveMessages(t, testkit.NewClient(t, m.URL), "q", 1)
	require.True(t, body == string(popped[0].Data), "the popped message differs")

	require.Equal(t, 202, post(body, "direct").Status)
	awaitDelivery()
	require.Equal(t, 413, post(body+" ", "larger").Status)
}

// largeJSON returns a string of that many bytes that compresses badly.
func largeJSON(size int) string {
	random := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random) // it never fails
	return `"` + base64.StdEncoding.EncodeToString(random)[:size-2] + `"`
}
