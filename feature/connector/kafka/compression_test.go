package kafka

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
)

func TestBatchesHaveTheChosenCompression(t *testing.T) {
	t.Parallel()
	body := bytes.Repeat([]byte("a"), 4096)

	for name, codec := range map[string]uint8{"none": 0, "gzip": 1, "snappy": 2, "": 2, "lz4": 3, "zstd": 4} {
		server := newServer(t)
		sender, err := Driver.Open(&connector.Destination{Connection: server.connection, Topic: "t", Compression: name})
		require.NoError(t, err)
		t.Cleanup(sender.Close)
		require.NoError(t, sender.Send(t.Context(), connector.Message{Body: body}))

		record := server.read("t", 1)[0]
		require.Equal(t, codec, record.Attrs.CompressionType(), name)
		require.Equal(t, body, record.Value)
	}
}
