package host_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestTheSettingsOfASourceShapeItsMessages(t *testing.T) {
	t.Parallel()
	c, url := startWith(t, pgtest.New(t, pgtest.Finalized()).URL, `
sources:
  headers:
    type: http
    queue: headers
    auth: {type: api-key, key: k, headerName: x-own}
    idempotencyKeyHeader: x-id
    eventTypeHeader: x-kind
    storeHeaders: [x-color, Host, Transfer-Encoding]
    filter: {require: [{header: host, matches: "127.**"}]}
  paths:
    type: http
    queue: paths
    auth: {type: hmac, secret: s, headerName: x-mac}
    idempotencyKeyPath: $.id
    eventTypePath: $.kind
    aggregateIdPath: $.customer`)

	const body = `{"id":"from-body","kind":"paid","customer":"c"}`
	mac := hmac.New(sha256.New, []byte("s"))
	mac.Write([]byte(body))
	post := func(source string) client.Message {
		request, err := http.NewRequestWithContext(t.Context(), "POST", url+"/inbox/"+source, strings.NewReader(body))
		require.NoError(t, err)
		request.TransferEncoding = []string{"chunked"}
		request.Header = http.Header{"X-Own": {"k"}, "X-Id": {"from-header"}, "X-Kind": {"sent"}, "X-Color": {"red"}}
		request.Header.Set("X-Mac", hex.EncodeToString(mac.Sum(nil)))

		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		defer func() { _ = response.Body.Close() }()
		answer, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.Contains(t, string(answer), "stored")
		return testkit.ReceiveMessages(t, c, source, 1)[0]
	}

	m := post("headers")
	require.Equal(t, "headers:from-header", m.TransactionID)
	require.Equal(t, map[string]string{
		"waggle-topic": "sent", "x-color": "red", "Host": strings.TrimPrefix(url, "http://"),
		"Transfer-Encoding": "chunked",
	}, m.Headers)

	m = post("paths")
	require.Equal(t, []string{"paths:from-body", "c"}, []string{m.TransactionID, m.Key})
	require.Equal(t, map[string]string{"waggle-topic": "paid"}, m.Headers)
}

func TestABrokerLogsSettingsWithoutEffectAndRuns(t *testing.T) {
	t.Parallel()
	const file = "sources: {s: {type: http, queue: q}}\n" +
		"destinations: {d: {type: http, queue: other, baseUrl: 'http://localhost', headers: {%s: ''}}}"
	database := pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.StartCluster(t, database, 1, testkit.ConnectorsFile(t, file, "First"))[0]
	m.Log.Await(t, "WG0831")
	m.Log.Await(t, "destinations.d.headers.First: is empty")

	require.NotContains(t, m.ReloadConnectors(t, file, "Second"), "WG0830")
	m.Log.Await(t, "destinations.d.headers.Second: is empty")
	require.Equal(t, http.StatusAccepted, testkit.PostInbound(t, m.URL+"/inbox/s", "1", "Idempotency-Key", "k"))
}
