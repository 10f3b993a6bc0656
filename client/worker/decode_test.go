package worker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

func TestADecodingErrorDoesNotQuoteThePayload(t *testing.T) {
	t.Parallel()
	for _, payload := range []string{`{"At":"4711"}`, `{"Count":4711}`, `{"Cards":{"4711":true}}`, `{"4711":x}`} {
		type order struct {
			At    time.Time
			Count int8
			Cards map[string]string
		}
		err := newDecoder(client.JSONCodec[order]{}).decode(&client.Message{Data: []byte(payload)}, new(order))
		require.ErrorContains(t, err, "decode payload: ", payload)
		require.NotContains(t, err.Error(), "4711", payload)
	}
}
