package broker

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
	"waggle/internal/domain/payload"
	"waggle/pg/schema"
)

func binaryItem(i int) PushItem {
	binary := item("q", "p", i)
	binary.Payload = []byte("\x00\xffconfidential")
	binary.Metadata = binary.Metadata.WithRawKey([]byte{0xff}).WithEncoding(payload.Base64)
	return binary
}

// rewriteRecords runs the records job until it has nothing left to try.
func (tb *testBundle) rewriteRecords() error {
	records := tb.reign(tb.brokers[0]).Records(segment.Reformat)
	for {
		_, more, err := records.Run(tb.t.Context())
		if err != nil || !more {
			return err
		}
	}
}

func TestBinaryPayloadsHoldTheirQueueInFormat4(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1, quiet, withKeys(t, strings.Repeat("ab", 32)))
	b := tb.brokers[0]
	push := func(item PushItem) PushResult { return b.Push(t.Context(), DefaultTenant, "", []PushItem{item})[0] }
	floor := func() int { return tb.number("select record_floor from waggle.gate") }

	tb.finalize()
	tb.encrypt(b, "q", true)
	sent := binaryItem(0)
	require.Equal(t, Queued, push(sent).Status)
	require.Equal(t, 4, floor())

	popAndDeadLetter := func() {
		answer := tb.pop(b, fromStart("q", "g"))
		require.Equal(t, sent.Payload, answer.Parts[0].Messages[0].Payload)
		require.Equal(t, sent.Metadata, answer.Parts[0].Messages[0].Metadata)
		require.True(t, b.Ack(t.Context(), DefaultTenant, "g", acksOf(answer, AckDLQ))[0].DLQ)
	}
	popAndDeadLetter()
	require.Empty(t, tb.tablesHolding("confidential"))

	_, err := tb.migration().RecordsDown(t.Context(), schema.Queues{Names: []string{"q"}}, 3)
	require.NoError(t, err)
	require.Contains(t, push(binaryItem(1)).Reason, "waggle migrate queue up")
	require.ErrorIs(t, tb.rewriteRecords(), segment.ErrBinaryLoss)

	_, err = b.PurgeQueue(t.Context(), DefaultTenant, "q")
	require.NoError(t, err)
	require.ErrorContains(t, tb.rewriteRecords(), "dead letters with binary payloads")

	_, err = b.Replay(t.Context(), ReplayRequest{Tenant: DefaultTenant, ID: "1", Scope: ScopeGroup})
	require.NoError(t, err)
	require.Zero(t, tb.number("select count(*) from waggle.dead_letter"))
	require.ErrorContains(t, tb.rewriteRecords(), "dead letters with binary payloads")
	require.Equal(t, 4, floor())

	popAndDeadLetter()
	require.Equal(t, 1, tb.number("with d as (delete from waggle.dead_letter returning 1) select count(*) from d"))
	require.NoError(t, tb.rewriteRecords())
	require.Equal(t, 3, floor())
}
