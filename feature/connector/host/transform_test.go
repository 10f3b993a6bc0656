package host_test

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	webhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/client"
	"waggle/internal/storage/usertable"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// startTransforming starts a broker, and returns its URL and a client.
func startTransforming(t *testing.T, database, format string, args ...any) (string, *client.Client) {
	urls := testkit.StartCluster(t, database, 1, testkit.ConnectorsFile(t, format, args...)).URLs()
	return urls[0], testkit.NewClient(t, urls...)
}

func TestHTTPSourcesTransformAfterExtractingKeys(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	conn := testkit.ConnectTo(t, database)
	createDefaultInbox(t, conn)
	url, c := startTransforming(t, database, `
sources:
  fail:
    type: http
    queue: q
    idempotencyKeyPath: $.id
    aggregateIdPath: $.customer
    eventTypePath: $.type
    auth: {type: api-key, key: s3cret, headerName: X-Pass}
    transform:
      timeoutMs: 5000
      expression: >-
        [n * 2, id, $source, $idempotencyKey, $eventType, $topic, $messageId, $attempt, $exists($timestamp),
        $headers."x-shop", $contains($string($headers), "s3cret")]
  skip: {type: http, queue: skipped, transform: {expression: n * 2, onError: skip, timeoutMs: 5000}}
  dead: {type: http, queue: dead, transform: {expression: n * 2, onError: dead, timeoutMs: 5000}}
  pull: {type: http, consumption: pull, payloads: any, transform: {expression: n * 2, timeoutMs: 5000}}`)
	post := func(source, key, body string) int {
		return testkit.PostInbound(t, url+"/inbox/"+source, body,
			"Idempotency-Key", key, "X-Pass", "s3cret", "Authorization", "s3cret", "X-Shop", "north")
	}

	require.Equal(t, 422, post("fail", "", `{"id":1,"n":"text"}`))
	const event = `{"id":9007199254740993,"customer":"c","type":"paid","n":2}`
	require.Equal(t, 202, post("fail", "", event))
	require.Equal(t, 200, post("fail", "", event))
	const want = `[4,9007199254740993,"fail","9007199254740993","paid","paid",` +
		`"fail:9007199254740993",1,true,"north",false]`
	require.Equal(t, map[string][]string{"c": {want}}, testkit.PayloadsByKey(testkit.ReceiveMessages(t, c, "q", 1)))

	require.Equal(t, 202, post("skip", "k", `{"m": 1}`))
	require.JSONEq(t, `{"m": 1}`, string(testkit.ReceiveMessages(t, c, "skipped", 1)[0].Data))

	require.Equal(t, 202, post("dead", "k", `{"m": 1}`))
	require.Equal(t, originalBytes(`{"m": 1}`), string(firstDeadLetter(t, c, "dead").Data))

	require.Equal(t, 422, post("pull", "k", "not JSON"))
	require.Equal(t, 202, post("pull", "k", `{"n":3}`))
	testkit.AwaitSQL(t, conn, `exists (select from inbox where payload::text = '6')`)

	response, err := http.Get(url + "/metrics/prometheus")
	require.NoError(t, err)
	metrics, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	for _, choice := range []string{"fail", "skip", "dead"} {
		const line = `waggle_connector_transform_failures_total{kind="source",name=%q,on_error=%[1]q} 1`
		require.Contains(t, string(metrics), fmt.Sprintf(line, choice))
	}
}

func originalBytes(body string) string {
	return fmt.Sprintf(`{"base64":%q}`, base64.StdEncoding.EncodeToString([]byte(body)))
}

func TestABrokerSourceKeepsTheBytesThatItCannotTransform(t *testing.T) {
	t.Parallel()
	topic := newKafkaTopic(t)
	_, c := startTransforming(t, pgtest.New(t, pgtest.Finalized()).URL, `
sources:
  in:
    {type: kafka, queue: q, topics: [t], groupId: g, bootstrapServers: %q, payloads: any,
     transform: {expression: n * 2, timeoutMs: 5000}}`, topic.address)

	topic.produce(kgo.KeyStringRecord("k", "\xff\x00"), kgo.KeyStringRecord("k", " {\"n\":1}\n"))
	require.Equal(t, map[string][]string{"k": {"2"}}, testkit.PayloadsByKey(testkit.ReceiveMessages(t, c, "q", 1)))
	require.Equal(t, originalBytes("\xff\x00"), string(firstDeadLetter(t, c, "q").Data))
}

func TestDestinationsTransformAndSignEachAttempt(t *testing.T) {
	t.Parallel()
	verifier, err := webhooks.NewWebhook(webhookSecret)
	require.NoError(t, err)
	var mu sync.Mutex
	bodies := map[string][]string{}
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		assert.NoError(t, err)
		assert.NoError(t, verifier.Verify(body, r.Header))

		mu.Lock()
		defer mu.Unlock()
		bodies[r.URL.Path] = append(bodies[r.URL.Path], string(body))
		if r.URL.Path == "/retry" && len(bodies["/retry"]) == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(receiver.Close)

	file := "destinations:\n"
	for name, transform := range map[string]string{
		"retry": `expression: "[n, $attempt, $topic]"`,
		"fail":  `expression: "$attempt = 2 ? n : $error()"`,
		"skip":  `expression: missing, onError: skip`,
		"dead":  `expression: "$attempt = 2 ? n : $error()", onError: dead`,
	} {
		const line = "  %s: {type: http, queue: %[1]s, path: /%[1]s, baseUrl: %q, signingSecret: %s, " +
			"transform: {%s, timeoutMs: 5000}}\n"
		file += fmt.Sprintf(line, name, receiver.URL, webhookSecret, transform)
	}
	file += "  table: {type: inbox, queue: table, transform: {expression: n + 1, timeoutMs: 5000}}"

	database := pgtest.New(t, pgtest.Finalized()).URL
	conn := testkit.ConnectTo(t, database)
	createDefaultInbox(t, conn)
	_, c := startTransforming(t, database, "%s", file)
	for queue := range strings.FieldsSeq("retry fail skip dead table") {
		_, err := c.Push(t.Context(), []client.Item{{Queue: queue, Payload: []byte(`{"n":7}`)}})
		require.NoError(t, err)
	}

	require.Equal(t, `{"n":7}`, string(firstDeadLetter(t, c, "dead").Data))
	testkit.AwaitSQL(t, conn, `exists (select from inbox where payload::text = '8')`)
	testkit.Eventually(t, "all attempts have arrived", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return len(bodies["/retry"]) >= 2 && len(bodies) >= 3
	})

	mu.Lock()
	defer mu.Unlock()
	want := map[string][]string{"/retry": {`[7,1,"retry"]`, `[7,2,"retry"]`}, "/fail": {"7"}, "/skip": {`{"n":7}`}}
	require.Equal(t, want, bodies)
}

func createDefaultInbox(t *testing.T, conn *pgx.Conn) {
	inbox, err := usertable.New(usertable.Inbox, "", nil)
	require.NoError(t, err)
	testkit.RunSQL(t, conn, inbox.DDL())
}

func firstDeadLetter(t *testing.T, c *client.Client, queue string) client.DeadLetterMessage {
	var letters []client.DeadLetterMessage
	testkit.Eventually(t, "a dead letter of "+queue, func() bool {
		letters, _ = c.DeadLetters(t.Context(), client.DeadLetterQuery{Queue: queue}) // the queue may not exist yet
		return len(letters) > 0
	})
	return letters[0]
}
