package host_test

import (
	"cmp"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/client"
	"waggle/feature/connector"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
)

func TestAnHTTPSourceKeepsAnyPayload(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	createInbox(t, plane)
	conn := testkit.ConnectTo(t, plane.URL)
	c := testkit.NewClient(t, testkit.StartCluster(t, plane.URL, 1).URLs()...)
	h := newSpooling(t, plane, t.TempDir(), `
sources:
  queued: {type: http, queue: q, payloads: any}
  pulled: {type: http, consumption: pull, payloads: any}`)

	tests := []struct {
		contentType, body, stored, data string
		encoding                        client.Encoding
	}{
		{"image/png", "\n\xff\x00 ", "\n\xff\x00 ", `{"base64":"Cv8AIA=="}`, client.EncodingBase64},
		{"text/csv", "1\n", "1\n", `"1\n"`, client.EncodingText},
		{"", "", "", `""`, client.EncodingText},
		{"", `{"a":1}`, `{"a":1}`, `{"a":1}`, ""},
		{"application/json; charset=utf-8", "[1]\n", "[1]", "[1]", ""},
		{"application/json", "null", "null", "null", ""},
		{"application/json", "\"\xff\"", "\"\xff\"", `{"base64":"Iv8i"}`, client.EncodingBase64},
		{"application/json", "", "", `""`, client.EncodingText},
	}
	for _, want := range []broker.PushStatus{broker.Queued, broker.Buffered} {
		h.Spool.SetMaintenance(want == broker.Buffered)
		for i, test := range tests {
			header := http.Header{"Idempotency-Key": {fmt.Sprint(want, i)}, "Content-Type": {test.contentType}}
			for _, source := range []string{"queued", "pulled"} {
				status, err := acceptWith(t, h, source, header, []byte(test.body))
				require.NoError(t, err)
				require.Equal(t, want, status)
			}
		}
		require.Empty(t, awaitReplayed(t, h).Kept)

		messages := testkit.ReceiveMessages(t, c, "q", len(tests))
		for i, test := range tests {
			require.Equal(t, test.stored, string(messages[i].Bytes()))
			require.Equal(t, test.encoding, cmp.Or(messages[i].Wire, &client.Wire{}).Encoding)

			var data string
			var headers map[string]string
			const query = "select payload::text, headers from inbox where idempotency_key = $1"
			row := conn.QueryRow(t.Context(), query, fmt.Sprint(want, i))
			require.NoError(t, row.Scan(&data, &headers))
			require.JSONEq(t, test.data, data)

			if test.encoding != "" {
				require.Equal(t, test.contentType, messages[i].Headers["Content-Type"])
				require.JSONEq(t, fmt.Sprintf(`{"encoding":%q}`, test.encoding), headers[connector.WireHeader])
			}
		}
	}
}

func TestASourceStoresNoCredentialOfARecord(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	createInbox(t, plane)
	conn := testkit.ConnectTo(t, plane.URL)
	exact := &connector.Exact{Key: []byte{0, 1}, Null: true, Timestamp: time.UnixMilli(7), Headers: []segment.Header{
		{Name: []byte("a"), Value: []byte{0}},
		{Name: []byte("b"), Value: []byte("text")},
		{Name: []byte("Authorization"), Value: []byte("secret")},
	}}
	const wire = `{"encoding":"null","key":"AAE=",%s"timestamp":7}`

	for settings, headers := range map[string]string{
		"":                    `"headers":[{"name":"YQ==","value":"AA=="},{"name":"Yg==","value":"dGV4dA=="}],`,
		", storeHeaders: [B]": "",
	} {
		s := driveSource(t, featuretest.Open(t, plane.URL, nil), "consumption: pull, payloads: any"+settings)
		require.NoError(t, s.store(t.Context(), []connector.Message{{Key: "\x00\x01", Exact: exact}}))

		var stored map[string]string
		const take = "delete from inbox where state = 'pending' and payload = 'null' returning headers"
		require.NoError(t, conn.QueryRow(t.Context(), take).Scan(&stored))
		require.Equal(t, map[string]string{"b": "text", connector.WireHeader: fmt.Sprintf(wire, headers)}, stored)
	}
}
