package filter

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
	"waggle/internal/domain/payload"
)

func TestAFilterSeesTheJSONFormOfABinaryPayload(t *testing.T) {
	t.Parallel()
	messages := map[payload.Encoding]string{payload.Text: "ping", payload.Base64: `{"n":1}`, payload.Null: ""}
	for expression, want := range map[string]payload.Encoding{
		`@.payload == 'ping'`:                payload.Text,
		`@.payload.base64 == 'eyJuIjoxfQ=='`: payload.Base64,
		`@.payload == null`:                  payload.Null,
		`@.payload.n == 1 || @.key`:          payload.Plain,
	} {
		for encoding, stored := range messages {
			metadata := segment.Metadata(nil).WithEncoding(encoding).WithRawKey([]byte{0xff})
			matches := compile(t, expression).Match(metadata, []byte(stored))
			require.Equal(t, encoding == want, matches, "%s on %s", expression, encoding)
		}
	}
}
