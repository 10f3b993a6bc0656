package host_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/natstest"
	"waggle/pg/pgtest"
)

// startWith starts one broker with a connectors file.
func startWith(t *testing.T, database, format string, args ...any) (*client.Client, string) {
	url := testkit.StartCluster(t, database, 1, testkit.ConnectorsFile(t, format, args...))[0].URL
	return testkit.NewClient(t, url), url
}

// pushJSONAndBytes pushes a message of each kind, because their headers take different paths.
func pushJSONAndBytes(t *testing.T, c *client.Client) {
	own := map[string]string{"x-env": "own", "host": "own.test", "content-type": "image/png"}
	_, err := c.Push(t.Context(), []client.Item{
		{Queue: "q", Headers: own, Payload: []byte("{}")},
		{Queue: "q", Headers: own, Bytes: []byte{0xff}, Wire: &client.Wire{Encoding: client.EncodingBase64}},
	})
	require.NoError(t, err)
}

// arrivedRequest is a request as its receiver saw it. Its header includes Host and the target as URI.
type arrivedRequest struct {
	header http.Header
	at     time.Time
}

// startReceiver returns a URL whose requests go to the channel that their first folder names.
func startReceiver(t *testing.T, arrived map[string]chan arrivedRequest) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, _, _ := strings.Cut(r.URL.Path[1:], "/")
		if name == "token" {
			assert.NoError(t, r.ParseForm())
			w.Header().Set("Content-Type", "application/json")
			user, password, _ := r.BasicAuth()
			_, _ = fmt.Fprintf(w, `{"access_token": "%s:%s:%s"}`, user, password, r.PostForm.Encode())
			return
		}

		_, _ = io.Copy(io.Discard, r.Body)
		header := r.Header.Clone()
		header.Set("Host", r.Host)
		header.Set("Uri", r.RequestURI)
		select {
		case arrived[name] <- arrivedRequest{header, time.Now()}:
		default:
		}
		if name == "hang" {
			<-r.Context().Done()
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func await[T any](t *testing.T, events <-chan T) T {
	t.Helper()
	select {
	case event := <-events:
		return event
	case <-time.After(testkit.Timeout):
		require.FailNow(t, "nothing has arrived")
		panic("unreachable")
	}
}

// httpSettings has the keys of a destination and the headers that its receiver must get. URL stands for the receiver.
var httpSettings = map[string]struct {
	keys string
	want map[string]string
}{
	"cloudevents": {
		"headers: {Content-Type: application/cloudevents+json, Host: depot.test}",
		map[string]string{"Content-Type": "application/cloudevents+json", "Host": "depot.test"},
	},
	"lower": {
		"headers: {content-type: text/csv, host: 'depot.test:8080', X-ENV: fixed}",
		map[string]string{"Content-Type": "text/csv", "Host": "depot.test:8080", "X-Env": "fixed"},
	},
	"client": {
		"headers: {User-Agent: shop, Accept-Encoding: br, Connection: close, Authorization: key, Webhook-Id: id}",
		map[string]string{
			"User-Agent": "shop", "Accept-Encoding": "br", "Connection": "close", "Authorization": "key",
			"Webhook-Id": "id",
		},
	},
	"twice": {
		"headers: {x-a: '1', X-A: '2', X-a: '3', x-b: '4', X-B: '5', X-C: '', x-c: '6'}",
		map[string]string{"X-A": "2", "X-B": "5", "X-C": "6"},
	},
	"ignored": {
		"headers: {Content-Length: '99', Transfer-Encoding: gzip, X-Topic: other, Host: 'https://depot.test/'}",
		map[string]string{"Transfer-Encoding": "", "X-Topic": "q", "Host": "HOST"},
	},
	"fragment": {
		"baseUrl: 'URL/fragment?a=1#top', path: '/events?b=2#end'",
		map[string]string{"Uri": "/fragment/events?a=1&b=2"},
	},
	"header": {
		"auth: {type: header, headerName: X-Key, headerValue: k}, headers: {x-key: other}",
		map[string]string{"X-Key": "k", "Authorization": ""},
	},
	"basic": {
		"auth: {type: basic, username: a, password: b}",
		map[string]string{"Authorization": "Basic YTpi"},
	},
	"oauth": {
		"auth: {type: oauth2, tokenUrl: 'URL/token', clientId: i, clientSecret: s, scope: a b, audience: c, " +
			"extraParams: {resource: r}}",
		map[string]string{"Authorization": "Bearer i:s:audience=c&grant_type=client_credentials&resource=r&scope=a+b"},
	},
	"hang": {keys: "timeoutMs: 200"},
	"slow": {keys: "ratePerSecond: 2"},
}

func TestTheSettingsOfAnHTTPDestinationReachItsReceiver(t *testing.T) {
	t.Parallel()
	file, arrived := "destinations:\n", map[string]chan arrivedRequest{}
	for name, c := range httpSettings {
		arrived[name] = make(chan arrivedRequest, 2)
		if !strings.Contains(c.keys, "baseUrl") {
			c.keys += ", baseUrl: URL/" + name
		}
		file += fmt.Sprintf("  %s: {type: http, queue: q, %s}\n", name, c.keys)
	}

	receiver := startReceiver(t, arrived)
	c, _ := startWith(t, pgtest.New(t, pgtest.Finalized()).URL, "%s", strings.ReplaceAll(file, "URL", receiver))
	pushed := time.Now()
	pushJSONAndBytes(t, c)

	for name, c := range httpSettings {
		if c.want == nil {
			continue
		}

		for range 2 {
			header := await(t, arrived[name]).header
			for field, want := range c.want {
				want = strings.ReplaceAll(want, "HOST", strings.TrimPrefix(receiver, "http://"))
				assert.Equal(t, want, strings.Join(header[field], ", "), "%s: %s", name, field)
			}
		}
	}

	await(t, arrived["slow"])
	assert.GreaterOrEqual(t, await(t, arrived["slow"]).at.Sub(pushed), 500*time.Millisecond, "ratePerSecond")

	first, second := await(t, arrived["hang"]), await(t, arrived["hang"])
	assert.Less(t, second.at.Sub(first.at), 30*time.Second, "timeoutMs replaces the default")
}

func TestFixedHeadersReachKafkaAndNATS(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	topic := newKafkaTopic(t)
	natsURL, stream := startNATSWithToken(t)

	c, _ := startWith(t, pgtest.New(t, pgtest.Finalized()).URL, `
sources:
  back: {type: nats, queue: back, servers: %[2]q, token: secret, stream: s, durable: d}
destinations:
  k: {type: kafka, queue: q, bootstrapServers: %[1]q, topic: t,
    headers: &fixed {Content-Type: text/csv, X-Env: fixed}}
  n: {type: nats, queue: q, servers: %[2]q, token: secret, subject: s, headers: *fixed}`, topic.address, natsURL)
	pushJSONAndBytes(t, c)

	want := http.Header{"Content-Type": {"text/csv"}, "X-Env": {"fixed"}}
	requireFixed := func(header http.Header) {
		t.Helper()
		require.Equal(t, want, http.Header{"Content-Type": header["Content-Type"], "X-Env": header["X-Env"]})
	}

	consumer, err := kgo.NewClient(kgo.SeedBrokers(topic.address), kgo.ConsumeTopics("t"))
	require.NoError(t, err)
	defer consumer.Close()
	for range 2 {
		fetches := consumer.PollRecords(ctx, 1)
		require.NoError(t, fetches.Err())

		header := http.Header{}
		for _, h := range fetches.Records()[0].Headers {
			header.Add(h.Key, string(h.Value))
		}
		requireFixed(header)
	}

	for _, sequence := range []uint64{1, 2} {
		var stored *jetstream.RawStreamMsg
		testkit.Eventually(t, "the stream has the message", func() bool {
			stored, err = stream.GetMsg(ctx, sequence)
			return err == nil
		})
		requireFixed(http.Header(stored.Header))
	}
	require.Len(t, testkit.ReceiveMessages(t, c, "back", 1), 1, "a source logs in with its token too")
}

// startNATSWithToken starts a server that takes only the token "secret", and has the stream s.
func startNATSWithToken(t *testing.T) (string, jetstream.Stream) {
	server := natstest.New(t, "authorization {token: secret}")
	server.Start()

	conn, err := nats.Connect(server.URL(), nats.Token("secret"))
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	require.NoError(t, err)

	stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "s"})
	require.NoError(t, err)
	return server.URL(), stream
}
