package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/ack"
	"waggle/broker/segment"
)

// A group that is far behind commits messages that were pushed long ago: acks of them are told from unknown ones all the same.
func TestAcksOfWhatWasPushedLongAgo(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	a, b := tb.brokers[0], tb.brokers[1]
	conn := tb.connect()
	for i, by := range []*Broker{a, b} { // where the lease is remembered, and elsewhere
		tb.push(a, "q", "p", 10*i, 10*i+10)
		_, err := conn.Exec(t.Context(), "update waggle.segment set created_at = created_at - interval '2 hours'")
		require.NoError(t, err)
		answer := tb.pop(a, request("q"))
		acks := acking(answer, "", AckCompleted)
		for k, n := range []int{5, 3} {
			out := item("out", "p", 10*i+k)
			_, err := tb.transact(by, Operation{Push: &out}, acks[n])
			require.NoError(t, err, "offset %d", n)
		}
		items := acksOf(answer, AckCompleted)
		require.Equal(t, []AckResult{{Success: true, Noop: true}}, by.Ack(t.Context(), DefaultTenant, QueueMode, items[3:4]))
		items[3].Status = AckFailed
		require.Equal(t, []AckResult{{Error: textCommitted}}, by.Ack(t.Context(), DefaultTenant, QueueMode, items[3:4]))
		tb.ackAll(by, "", answer)
	}
}

// Below the records that are always looked through, those count that were pushed within the time that ids are kept for.
func TestAcksFarBelowTheCursor(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	conn := tb.connect()
	exec := func(statement string, arguments ...any) {
		_, err := conn.Exec(t.Context(), statement, arguments...)
		require.NoError(t, err)
	}
	tb.push(b, "q", "p", 0, 1)
	tb.push(b, "q", "p", 1, 2)
	answer := tb.pop(b, request("q"))
	tb.ackAll(b, "", answer)
	const many = ack.RecentlyCommitted + 10
	exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids)
		select partition_id, 2, clock_timestamp(), $1::int, format, $2::bytea from waggle.segment where base_offset = 0`, many, make([]byte, many*segment.HashSize))
	exec("update waggle.cursor set committed = $1::bigint", many+1)
	acks := acksOf(answer, AckCompleted)
	for i := range acks {
		acks[i].Lease = ""
	}
	noop := AckResult{Success: true, Noop: true}
	require.Equal(t, []AckResult{noop, noop}, b.Ack(t.Context(), DefaultTenant, QueueMode, acks))
	exec("update waggle.segment set created_at = created_at - interval '2 hours' where base_offset = 0")
	require.Equal(t, []AckResult{{Error: textUnresolvable}, noop}, b.Ack(t.Context(), DefaultTenant, QueueMode, acks))
	exec("update waggle.segment set created_at = created_at - interval '2 hours'")
	require.Equal(t, []AckResult{{Error: textUnresolvable}, {Error: textUnresolvable}},
		b.Ack(t.Context(), DefaultTenant, QueueMode, acks))
}
