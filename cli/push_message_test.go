package cli

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/payload"
)

// requireRestored prints bytes as tail does, and reads the line as `push --messages` does.
func requireRestored(t *testing.T, content []byte) {
	encoding := payload.Classify(content)
	if encoding == payload.Plain {
		return // printed without white space
	}

	record := client.Record{
		Data: payload.JSON(encoding, content), Wire: &client.Wire{Encoding: client.Encoding(encoding.String())},
	}
	var line bytes.Buffer
	require.NoError(t, writeJSON(escapingWriter{&line}, record, ""))

	var item client.Item
	require.NoError(t, readMessage(&item, line.Bytes()))
	stored, _, err := item.Stored()
	require.NoError(t, err)
	require.Equal(t, content, stored)
}

func TestALineFromATerminalRestoresItsBytes(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"a", `"`, `\`, "\n", "\r", " ", "é", "\u202e", "\u2028", "\u009b", "\ufffd", "\x1b", "\xff"}

	for range 500 {
		content := []byte{}
		for range random.IntN(6) {
			content = append(content, pieces[random.IntN(len(pieces))]...)
		}
		requireRestored(t, content)
	}
}

func FuzzReadMessage(f *testing.F) {
	f.Add([]byte(`{"payloadBase64":"AP8=","wire":{"key":"/w==","headers":[{"name":"aA==","value":null}]}}`))
	f.Add([]byte(`{"data":"a","key":"k","headers":{"h":"1"},"wire":{"encoding":"text"}}`))

	f.Fuzz(func(t *testing.T, text []byte) {
		requireRestored(t, text)

		item := client.Item{Headers: map[string]string{"h": "flag"}}
		if readMessage(&item, text) == nil {
			require.True(t, item.Bytes != nil || json.Valid(item.Payload))
			require.Equal(t, "flag", item.Headers["h"])
		}
	})
}
