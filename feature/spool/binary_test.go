package spool

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/internal/domain/payload"
)

func binaryItem(key string) broker.PushItem {
	binary := item("q", "\x00\xff"+key)
	binary.Metadata = segment.Metadata(nil).WithRawKey([]byte(key)).WithEncoding(payload.Base64)
	binary.ByKey, binary.TransactionID, binary.HasTransactionID = true, "same", true
	return binary
}

func TestReplayKeepsBinaryPayloadsAndKeys(t *testing.T) {
	f := newFixture(t)
	s := f.open()
	sent := []broker.PushItem{binaryItem("\xff"), binaryItem("\xfe")}
	require.Equal(t, broker.Buffered, f.push(s, sent...)[1].Status)
	require.Zero(t, f.replay(s).KeptFiles)

	got := map[string]segment.Metadata{}
	for _, message := range f.drain(s, broker.DefaultTenant, "q") {
		got[string(message.Payload)] = message.Metadata
	}
	want := map[string]segment.Metadata{"\x00\xff\xff": sent[0].Metadata, "\x00\xff\xfe": sent[1].Metadata}
	require.Equal(t, want, got)
}

func TestReplayKeepsAttributes(t *testing.T) {
	f := newFixture(t)
	s := f.open()
	attributes := segment.Attributes{
		Message: []segment.Attribute{
			{Name: "count", Type: "Number.int", Value: []byte("7")},
			{Name: "image", Type: "Binary", Value: bytes.Repeat([]byte{0, 0xff}, 500_000)},
		},
		TraceHeader:      "Root=1-a-b",
		DeadLetterSource: "source",
	}
	sent := item("q", "1")
	sent.Metadata = sent.Metadata.WithAttributes(attributes)
	require.Equal(t, broker.Buffered, f.push(s, sent)[0].Status)
	require.Zero(t, f.replay(s).KeptFiles)

	got := f.drain(s, broker.DefaultTenant, "q")
	require.Len(t, got, 1)
	require.Equal(t, attributes, got[0].Metadata.Attributes())
}

// Release 0.3.0 refuses a frame in which a message has a flag that it does not know.
func TestOnlyMessagesThatEarlierReleasesWouldMisreadHaveANewFlag(t *testing.T) {
	t.Parallel()
	const flagsOf030 = flagTransactionID | flagByKey
	const flagsAt = frameHeaderSize + 1 + 16 + 1 // after the cipher header, the tenant and the subject
	readable := func(metadata segment.Metadata) bool {
		message := broker.Accepted{PushItem: broker.PushItem{Metadata: metadata, ByKey: true}}
		data, err := encodeFrame([]broker.Accepted{message}, nil)
		require.NoError(t, err)
		return data[flagsAt]&^flagsOf030 == 0
	}

	var none segment.Metadata
	require.True(t, readable(none.WithKey([]byte("k")).WithTimestamp(1)))
	require.False(t, readable(none.WithKey([]byte("k")).WithEncoding(payload.Text)))
	require.False(t, readable(none.WithRawKey([]byte{0xff})))
}
