package api

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/pushitem"
)

// FuzzWire sends any members in a push item. An accepted item must be valid, and a push of how it is shown must store
// the same bytes.
func FuzzWire(f *testing.F) {
	for _, members := range []string{
		`"payloadBase64":"AP8="`, `"payloadBase64":"","wire":{"key":""}`, `"payload":null,"wire":{"encoding":"null"}`,
		`"payload":"a\n\"\u00e9","key":"k","wire":{"encoding":"text","timestamp":-1}`, `"payload":1,"wire":{}`,
		`"payload":{"base64":"/w=="},"schemaVersion":2,"wire":{"encoding":"base64","key":"/w=="}`,
		`"payload":1,"wire":{"headers":[{"name":"YQ==","value":null},{"name":"YQ==","value":""}]}`,
		`"payload":1,"headers":{"b":"c"},"wire":{"headers":[{"name":"YQ==","value":"YQ=="}]}`,
		`"payload":1,"wire":{"attributes":{"message":[{"name":"n","type":"String.é","value":"YQ=="}]}}`,
		`"payload":1,"wire":{"attributes":{"message":[],"traceHeader":"\"\n","deadLetterSource":"q"}}`,
		`"payload":1,"wire":{"attributes":{}}`, `"payload":1,"wire":{"attributes":{"message":[{}]}}`,
		`"payload":1,"wire":[]`, `"payloadBase64":7`,
	} {
		f.Add(members)
	}
	f.Fuzz(func(t *testing.T, members string) {
		first, second := takePushDecoder(), takePushDecoder()
		defer first.release()
		defer second.release()

		items, err := first.decode([]byte(`{"items":[{"queue":"q",` + members + `}]}`))
		if err != nil || len(items) == 0 {
			return
		}
		sent := &items[0]
		require.NoError(t, pushitem.Check(sent))

		shown := appendData([]byte(`{"items":[{"queue":"q","payload":`), sent.Metadata, sent.Payload)
		shown = append(appendMetadata(shown, sent.Metadata), "}]}"...)
		require.True(t, json.Valid(shown), "%s", shown)

		copied, err := second.decode(shown)
		require.NoError(t, err, "%s", shown)
		require.Equal(t, sent.Payload, copied[0].Payload)
		require.Equal(t, string(sent.Metadata), string(copied[0].Metadata))
	})
}
