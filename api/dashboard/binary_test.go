package dashboard_test

import (
	"bytes"
	"net/http"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestDashboardShowsBinaryMessages(t *testing.T) {
	t.Parallel()
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0]
	ctx, c := t.Context(), testkit.NewClient(t, m.URL)
	shows := func(path string, texts ...string) {
		t.Helper()
		page := testkit.Call(t, http.MethodGet, m.URL+"/ui/"+path, "").Body
		for _, text := range texts {
			require.Contains(t, page, text, path)
		}
		require.True(t, utf8.ValidString(page), path)
		require.NotContains(t, page, "<i class=injected>", path)
		require.NotContains(t, page, "\u202e", path)
		require.Less(t, len(page), 64<<10, path)
	}

	binary := client.Item{
		Queue: "q", Bytes: append([]byte(markup), bytes.Repeat([]byte{0xfe}, 100_000-len(markup))...),
		Wire: &client.Wire{
			Key: []byte{0xff, 0}, Timestamp: new(int64(86_400_000)),
			Headers: []client.WireHeader{{Name: []byte(markup)}, {Name: []byte("h"), Value: []byte{0xfd}}},
			Attributes: &client.WireAttributes{
				Message: []client.WireAttribute{
					{Name: markup + "\u202e", Type: "String." + markup, Value: bytes.Repeat([]byte(markup), 5000)},
					{Name: "text", Type: "String", Value: bytes.Repeat([]byte("t"), 70_000)},
					{Name: "image", Type: "Binary.gif", Value: []byte{0xfc, 0}},
				},
				TraceHeader: "Root=1\u202e" + markup, DeadLetterSource: "orders\u202e" + markup,
			},
		},
	}
	const key, preview = "(binary, 2 B) ff 00", "(binary, 100 kB) 27 22 3e"
	details := []string{
		"binary, 100,000 bytes", "fe fe fe", "95,904 more bytes", key, "/wA=", "1970-01-02 00:00:00", "(null)",
		"(binary, 1 B) fd", "Attribute image (Binary.gif)", "(binary, 2 B) fc 00", `Root=1\u202e`, `orders\u202e`,
	}

	_, err := c.Configure(ctx, client.Configuration{Queue: "q", Options: map[string]any{"compaction": true}})
	require.NoError(t, err)
	_, err = c.Push(ctx, []client.Item{
		binary,
		{Queue: "other", Bytes: []byte(markup + "\u202e"), Wire: &client.Wire{Encoding: client.EncodingText}},
		{Queue: "other", Wire: &client.Wire{Encoding: client.EncodingNull}},
	})
	require.NoError(t, err)
	_, err = c.Timers(ctx, client.TimerAfter("t", time.Hour, binary))
	require.NoError(t, err)

	got, err := c.Pop(ctx, client.PopRequest{Queue: "q", Group: "g", Mode: "all", Delivery: client.PerKey, Wait: true})
	require.NoError(t, err)
	message := got.Messages[0]

	shows("messages?queue=q", key, preview)
	shows("messages?queue=other", "(no value)", "(text, ", `\u202e`)
	shows("message?partitionId="+message.PartitionID+"&id="+message.ID, details...)
	shows("latest?queue=q&keyBase64=%2FwA%3D", details...)
	shows("latest?queue=q&keyBase64=!", "Enter the key once")
	shows("timer?queue=q&key=t", details...)
	shows("group?queue=q&group=g", "(binary) ff 00")

	ack := message.Ack()
	ack.Status = client.DeadLetter
	_, err = c.Ack(ctx, "g", ack)
	require.NoError(t, err)
	shows("dead-letters", preview)
	shows("dead-letter?id=1", details...)
	shows("do?action=replay&selected=1", preview)
}
