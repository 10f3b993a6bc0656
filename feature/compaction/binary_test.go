package compaction_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/internal/domain/payload"
)

func binaryItem(key string, encoding payload.Encoding, stored string) broker.PushItem {
	metadata := segment.Metadata(nil).WithRawKey([]byte(key)).WithEncoding(encoding)
	return broker.PushItem{Queue: queueName, Partition: "p", Payload: []byte(stored), Metadata: metadata}
}

func TestBinaryKeysAndNullValuesAreCompacted(t *testing.T) {
	f := newFixture(t, keyring(t, "a"), map[string]any{"encryptionEnabled": true})
	results := f.plane.Env.Broker.Push(t.Context(), f.tenant, "", []broker.PushItem{
		binaryItem("\xff", payload.Base64, "\x01"),
		binaryItem("\xfe", payload.Base64, "\x02"),
		binaryItem("\xff", payload.Base64, "\x03"),
		binaryItem("\xfe", payload.Null, ""),
		binaryItem("word", payload.Text, "null"),
		binaryItem("empty", payload.Text, ""),
	})
	require.Equal(t, broker.Queued, results[0].Status, results[0].Cause)

	want := map[string]string{"\xff": "\x03", "\xfe": "none", "word": "null", "empty": ""}
	for range 2 { // from the log's tail, then from the index
		for key, value := range want {
			require.Equal(t, value, f.latest(key), "%q", key)
		}
		f.settle()
	}
	require.Equal(t, []string{"2:=\x03", "3:=", "4:word=null", "5:empty="}, f.stored("p"))

	var body []byte
	require.NoError(t, f.conn.QueryRow(t.Context(), "select body from waggle.segment").Scan(&body))
	_, err := segment.Reformat(segment.WithBinary, segment.WithMetadata, len(results), body)
	require.ErrorIs(t, err, segment.ErrBinaryLoss, "the rewritten records keep their flag")
}
