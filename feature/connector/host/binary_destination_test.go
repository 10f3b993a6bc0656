package host_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	webhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/client"
	"waggle/feature/connector"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

func TestKafkaRecordsCrossAQueueByteForByte(t *testing.T) {
	t.Parallel()
	in, out := newKafkaTopic(t), newKafkaTopic(t)
	key, at := []byte{0xff, 0}, time.UnixMilli(1_700_000_000_123)
	headers := []kgo.RecordHeader{
		{Key: "h", Value: []byte("1")}, {Key: "null"}, {Key: "h", Value: []byte{0xfe}}, {Key: "", Value: []byte{}},
	}
	values := [][]byte{{0, 0xff}, nil, {}, []byte("null"), []byte(`{"a": 1}`), []byte(" 1\n")}
	for _, value := range values {
		in.produce(&kgo.Record{Key: key, Value: value, Headers: headers, Timestamp: at})
	}
	in.produce(&kgo.Record{Key: []byte{}, Value: []byte("empty key")})
	in.produce(&kgo.Record{Value: []byte("no key")})

	testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, testkit.ConnectorsFile(t, `
sources: {in: {type: kafka, queue: q, payloads: any, topics: [t], groupId: g, bootstrapServers: %q}}
destinations: {out: {type: kafka, queue: q, topic: t, bootstrapServers: %q}}`, in.address, out.address))

	consumer, err := kgo.NewClient(kgo.SeedBrokers(out.address), kgo.ConsumeTopics("t"))
	require.NoError(t, err)
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()

	// Only records with the same key keep their order.
	var keyed []*kgo.Record
	otherKeys := map[string][]byte{}
	for range len(values) + 2 {
		fetches := consumer.PollRecords(ctx, 1)
		require.NoError(t, fetches.Err())

		if record := fetches.Records()[0]; len(record.Key) > 0 {
			keyed = append(keyed, record)
		} else {
			otherKeys[string(record.Value)] = record.Key
		}
	}
	require.Equal(t, map[string][]byte{"empty key": {}, "no key": nil}, otherKeys)

	for i, record := range keyed {
		require.Equal(t, values[i], record.Value)
		require.Equal(t, key, record.Key)
		require.Equal(t, headers, record.Headers[:len(headers)])
		require.True(t, at.Equal(record.Timestamp))
	}
}

// binaryItem has every member of the wire object, and headers that no destination may pass on.
func binaryItem() client.Item {
	header := func(name, value string) client.WireHeader {
		return client.WireHeader{Name: []byte(name), Value: []byte(value)}
	}
	return client.Item{Queue: "q", Bytes: []byte{0, 0xff}, Wire: &client.Wire{
		Key: []byte{0xff}, Timestamp: new(int64(7)),
		Headers: []client.WireHeader{
			header("H", "1"), header("H", "\xfe\n"),
			{Name: []byte("Null")},
			header("Cookie", "secret"), header("X-Attempt", "9"), header("bad name", "1"),
		},
	}}
}

func TestAWebhookGetsSignedBytesAlsoAfterAReplay(t *testing.T) {
	t.Parallel()
	const secret = "whsec_c2VjcmV0"
	verifier, err := webhooks.NewWebhook(secret)
	require.NoError(t, err)

	type request struct {
		header http.Header
		body   string
	}
	requests := make(chan request, 16)
	var refuse atomic.Bool
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		assert.NoError(t, err)
		assert.NoError(t, verifier.Verify(body, r.Header))
		if refuse.Swap(false) {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		requests <- request{r.Header, string(body)}
	}))
	t.Cleanup(receiver.Close)

	const file = "destinations: {d: {type: http, queue: q, baseUrl: %q, signingSecret: %s}}"
	setting := testkit.ConnectorsFile(t, file, receiver.URL, secret)
	c := testkit.NewClient(t, testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, setting).URLs()...)
	push := func(item client.Item) {
		item.Queue = "q"
		_, err := c.Push(t.Context(), []client.Item{item})
		require.NoError(t, err)
	}
	expect := func(contentType, body string) http.Header {
		testkit.Eventually(t, "a request arrives", func() bool { return len(requests) > 0 })
		got := <-requests
		require.Equal(t, body, got.body)
		require.Equal(t, contentType, got.header.Get("Content-Type"))
		return got.header
	}

	push(client.Item{Bytes: []byte("a,b\n"), Wire: &client.Wire{Encoding: client.EncodingText}})
	expect("text/plain; charset=utf-8", "a,b\n")
	push(client.Item{Wire: &client.Wire{Encoding: client.EncodingNull}})
	expect("application/json", "null")
	push(client.Item{Bytes: []byte{1}, Headers: map[string]string{"content-type": "image/png"}})
	expect("image/png", "\x01")
	push(client.Item{Bytes: []byte{}, Headers: map[string]string{"content-type": "a/b\r\nInjected: 1"}})
	expect("application/octet-stream", "")

	for _, scope := range []client.ReplayScope{client.ScopeGroup, client.ScopeQueue} {
		refuse.Store(true)
		push(binaryItem())

		var letters []client.DeadLetterMessage
		testkit.Eventually(t, "the message is dead-lettered", func() bool {
			letters, err = c.DeadLetters(t.Context(), client.DeadLetterQuery{Queue: "q"})
			return err == nil && len(letters) == 1
		})
		_, err = c.ReplayDeadLetter(t.Context(), client.Replay{ID: letters[0].ID, Scope: scope})
		require.NoError(t, err)

		header := expect("application/octet-stream", "\x00\xff")
		require.Equal(t, "/w==", header.Get("X-Message-Key-Base64"))
		require.Equal(t, []string{"1", "%FE%0A"}, header["H"])
		require.NotContains(t, header["X-Attempt"], "9")
		require.NotContains(t, header, "Cookie")
		require.NotContains(t, header, "Null")
	}
}

func TestNATSAndAnInboxGetABinaryMessage(t *testing.T) {
	t.Parallel()
	plane, peer := featuretest.New(t), natsPeer(t)
	createInbox(t, plane)
	t.Cleanup(peer.start())
	peer.prepare([]byte("first"))

	const file = `
destinations:
  n: {type: nats, queue: q, %s}
  i: {type: inbox, queue: q, filter: "@.payload.base64 == 'AP8='"}`
	cluster := testkit.StartCluster(t, plane.URL, 1, testkit.ConnectorsFile(t, file, peer.destination))
	item := binaryItem()
	_, err := testkit.NewClient(t, cluster.URLs()...).Push(t.Context(), []client.Item{item})
	require.NoError(t, err)

	conn, err := nats.Connect(string(loadFile(t, file, peer.destination).Destinations["n"].Servers))
	require.NoError(t, err)
	defer conn.Close()
	js, err := jetstream.New(conn)
	require.NoError(t, err)
	stream, err := js.Stream(t.Context(), "s")
	require.NoError(t, err)

	var message *jetstream.RawStreamMsg
	testkit.Eventually(t, "NATS has the message", func() bool {
		message, err = stream.GetMsg(t.Context(), 2)
		return err == nil
	})
	require.Equal(t, item.Bytes, message.Data)
	require.Equal(t, "application/octet-stream", message.Header.Get("Content-Type"))
	require.Equal(t, []string{"1", "%FE%0A"}, message.Header.Values("H"))

	database := testkit.ConnectTo(t, plane.URL)
	testkit.AwaitSQL(t, database, `exists (select from inbox where payload = '{"base64":"AP8="}')`)
	var aggregate, text string
	const query = "select aggregate_id, headers->>$1 from inbox"
	require.NoError(t, database.QueryRow(t.Context(), query, connector.WireHeader).Scan(&aggregate, &text))
	require.True(t, strings.HasPrefix(aggregate, "sha256:"))

	var wire client.Wire
	require.NoError(t, json.Unmarshal([]byte(text), &wire))
	item.Wire.Encoding = client.EncodingBase64
	require.Equal(t, *item.Wire, wire)
}
