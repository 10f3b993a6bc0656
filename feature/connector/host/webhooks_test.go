package host_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	webhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

const webhookSecret = "whsec_c2VjcmV0IGZvciB0ZXN0cw=="

func TestHTTPSourcesAuthenticateAndDeduplicate(t *testing.T) {
	t.Parallel()
	const body = `{"id":12345678901234567890,"customer":"c"}`
	sign := func(content string) string {
		mac := hmac.New(sha256.New, []byte("s3cret"))
		mac.Write([]byte(content))
		return hex.EncodeToString(mac.Sum(nil))
	}
	signer, _ := webhooks.NewWebhook(webhookSecret)
	now := time.Now()
	standard, _ := signer.Sign("m", now, []byte(body))
	stamp := fmt.Sprint(now.Unix())
	kinds := map[string]struct{ config, header, good, bad string }{
		"bearer":            {"token: s3cret", "Authorization", "Bearer s3cret", "Basic s3cret"},
		"api-key":           {"key: s3cret", "X-API-Key", "s3cret", "s3cre"},
		"hmac":              {"secret: s3cret", "X-Signature", sign(body), sign("{}")},
		"github":            {"secret: s3cret", "X-Hub-Signature-256", "sha256=" + sign(body), "sha256="},
		"stripe":            {"secret: s3cret", "Stripe-Signature", "t=" + stamp + ",v1=00,v1=" + sign(stamp+"."+body), "t=1,v1=" + sign("1."+body)},
		"standard-webhooks": {"secret: " + webhookSecret, "Webhook-Signature", standard, "v1,AAAA"},
	}
	file := "sources:\n  open: {type: http, queue: q}\n"
	for name, kind := range kinds {
		file += fmt.Sprintf("  %s: {type: http, queue: q, idempotencyKeyPath: $.id, aggregateIdPath: $.customer, auth: {type: %[1]s, %s}}\n", name, kind.config)
	}
	urls := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 2, testkit.ConnectorsFile(t, "%s", file),
		"JWT_ENABLED=true", "JWT_SECRET="+webhookSecret+webhookSecret, "--public-sources=open").
		URLs()
	for name, kind := range kinds {
		var statuses []int
		for i, value := range []string{"", kind.bad, kind.good, kind.good} {
			statuses = append(
				statuses,
				testkit.PostInbound(
					t,
					urls[i%2]+"/inbox/"+name,
					body,
					kind.header,
					value,
					"Webhook-Id",
					"m",
					"Webhook-Timestamp",
					stamp,
				),
			)
		}
		require.Equal(t, []int{401, 401, 202, 200}, statuses, name)
	}
	require.Equal(t, 404, testkit.PostInbound(t, urls[0]+"/inbox/other", body))
	require.Equal(t, 400, testkit.PostInbound(t, urls[0]+"/inbox/open", body))
	require.Equal(t, 400, testkit.PostInbound(t, urls[0]+"/inbox/open", "{", "Idempotency-Key", "k"))
	require.Equal(t, 413, testkit.PostInbound(t, urls[0]+"/inbox/open", strings.Repeat(" ", 1<<20+1)))
	require.Equal(t, 401, testkit.PostInbound(t, urls[0]+"/api/v1/system/outboxes/waggle/retry", ""))
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"role": "admin"}).SignedString([]byte(webhookSecret + webhookSecret))
	require.NoError(t, err)
	messages := testkit.ReceiveMessages(
		t,
		testkit.NewClientOf(t, client.Config{URLs: urls, Token: token}),
		"q",
		len(kinds),
	)
	require.Equal(t, slices.Repeat([]string{body}, len(kinds)), testkit.PayloadsByKey(messages)["c"])
	for _, m := range messages {
		require.Empty(t, m.Headers)
		require.Contains(t, m.TransactionID, ":12345678901234567890")
	}
	for _, key := range []string{"a", "b"} {
		require.Equal(
			t,
			202,
			testkit.PostInbound(t, urls[0]+"/inbox/open", body, "Idempotency-Key", key, "X-Message-Id", "same"),
		)
	}
}

func TestHTTPDestinationsRetryAndReplaySeparately(t *testing.T) {
	t.Parallel()
	verifier, _ := webhooks.NewWebhook(webhookSecret)
	var mu sync.Mutex
	var throttled time.Time
	calls, accepted := map[string]int{}, map[string]string{}
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.URL.Path == "/hang" {
			<-r.Context().Done()
			return
		}
		mu.Lock()
		defer mu.Unlock()
		calls[r.URL.Path]++
		switch fmt.Sprint(r.URL.Path, calls[r.URL.Path]) {
		case "/token1":
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, `{"access_token":"granted"}`)
		case "/flaky1":
			throttled = time.Now()
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusTooManyRequests)
		case "/flaky2":
			assert.GreaterOrEqual(t, time.Since(throttled), time.Second)
			http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
		case "/flaky3", "/flaky4":
			panic(http.ErrAbortHandler)
		case "/picky2":
			w.WriteHeader(http.StatusUnprocessableEntity)
		default:
			assert.NoError(t, verifier.Verify(body, r.Header))
			accepted[fmt.Sprint(r.URL.Path, r.Header["Authorization"], r.Header["X-Topic"], r.Header["Color"])] += string(body)
		}
	}))
	t.Cleanup(receiver.Close)
	s := testkit.Shell{
		T: t,
		URL: testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, testkit.ConnectorsFile(t, `
destinations:
  hang: {type: http, queue: q, baseUrl: "%[1]s/hang"}
  flaky: {type: http, queue: q, baseUrl: "%[1]s", path: /flaky, signingSecret: %[2]s, auth: {type: oauth2, tokenUrl: "%[1]s/token", clientId: a, clientSecret: b}}
  picky: {type: http, queue: q, baseUrl: "%[1]s/picky", signingSecret: %[2]s,
    auth: {type: basic, username: a, password: b}}`, receiver.URL, webhookSecret))[0].URL,
	}
	for i := range 3 {
		_, err := testkit.NewClient(t, s.URL).Push(t.Context(), []client.Item{{
			Queue: "q", Key: "k", Payload: fmt.Append(nil, i), Headers: map[string]string{"authorization": "x", "x-topic": "x", "webhook-id": "x", "color": "red"},
		}})
		require.NoError(t, err)
	}
	await := func(picky string) {
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			mu.Lock()
			defer mu.Unlock()
			assert.Equal(t, map[string]string{"/flaky[Bearer granted] [q] [red]": "012", "/picky[Basic YTpi] [q] [red]": picky}, accepted)
		}, testkit.Timeout, 20*time.Millisecond)
	}
	await("02")
	var letters []client.DeadLetterMessage
	testkit.Eventually(t, "there is one dead letter", func() bool {
		letters, _ = testkit.NewClient(t, s.URL).DeadLetters(t.Context(), client.DeadLetterQuery{Queue: "q"})
		return len(letters) == 1
	})
	s.Run(0, "", "dlq replay "+letters[0].ID)
	await("021")
	require.Len(t, testkit.FiredMessages(t, testkit.NewClient(t, s.URL), "q"), 3, "other groups do not see the replay")
}

func TestFailingMessagesDoNotStopADestination(t *testing.T) {
	t.Parallel()
	var active, failed, delivered atomic.Int64
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.EqualValues(t, 1, active.Add(1))
		defer active.Add(-1)
		assert.Equal(t, "/base/hooks?code=1", r.RequestURI)
		if body, _ := io.ReadAll(r.Body); string(body) == "0" {
			failed.Add(1)
			w.WriteHeader(http.StatusInternalServerError)
		} else {
			delivered.Add(1)
		}
	}))
	t.Cleanup(receiver.Close)
	file := testkit.ConnectorsFile(
		t,
		`destinations: {d: {type: http, queue: q, concurrency: 1, baseUrl: "%s/base?code=1", path: /hooks}}`,
		receiver.URL,
	)
	c := testkit.NewClient(t, testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, file)[0].URL)
	for i := range 10 {
		_, err := c.Push(t.Context(), []client.Item{{Queue: "q", Partition: fmt.Sprint(i), Payload: fmt.Append(nil, i)}})
		require.NoError(t, err)
		testkit.Eventually(t, "the first message has failed", func() bool { return failed.Load() > 0 })
	}
	testkit.Eventually(t, "the other partitions are delivered", func() bool { return delivered.Load() == 9 })
}
