package host

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/feature/connector"
)

func TestAnInboxRowKeepsAttributes(t *testing.T) {
	t.Parallel()
	attributes := &client.WireAttributes{Message: []client.WireAttribute{{Name: "b", Type: "Binary", Value: []byte{0}}}}
	m := &client.Message{Data: []byte("1"), Wire: &client.Wire{Attributes: attributes}}

	d := destination{entry: &entry{name: "inbox"}}
	row := d.row(m, "q")
	const want = `{"attributes":{"message":[{"name":"b","type":"Binary","value":"AA=="}]}}`
	require.JSONEq(t, want, row.Headers[connector.WireHeader])
}

func TestOnlyKafkaGetsLargeKeysAndHeaderLists(t *testing.T) {
	t.Parallel()
	m := &client.Message{Data: []byte("1"), Headers: map[string]string{"h": "v"}, Wire: &client.Wire{
		Key:     bytes.Repeat([]byte{0xff}, maxHeaderKeyBytes+1),
		Headers: slices.Repeat([]client.WireHeader{{Name: []byte("h"), Value: []byte("v")}}, 65),
	}}

	for kind, headers := range map[string]int{"kafka": 65, "rabbitmq": 1} {
		d := destination{config: &connector.Destination{Type: kind}}
		out := d.outgoing(m, "q", 1)
		require.Len(t, out.Exact.Headers, headers, kind)
		require.Equal(t, m.Wire.Key, out.Exact.Key, kind)
		require.NotContains(t, out.Header, "X-Message-Key-Base64", kind)
	}
}
