package broker

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

func TestLateWriterIsDeliveredAfterPollsPassedIt(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	tb := newBundle(t, 1)
	running := tb.brokers[0]
	for _, queue := range []string{"running", "started"} {
		tb.push(running, queue, "p", 0, 1)
		tb.ackAll(running, "", tb.pop(running, request(queue)))
	}
	_, url := tb.database.NewLogin(t)
	conn, err := pgtest.Connect(t.Context(), url)
	require.NoError(t, err)
	defer conn.Close(context.Background())
	tx, err := conn.Begin(t.Context())
	require.NoError(t, err)
	var stamp time.Time
	require.NoError(t, tx.QueryRow(t.Context(), `insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids, body)
		select partition_id, 1, clock_timestamp(), 1, size, format, ids, body from waggle.segment returning created_at`).Scan(&stamp))
	awaitPassed := func(b *Broker) {
		require.Eventually(t, func() bool {
			return b.dispatcher.Stats().SafePoint.After(stamp.Add(time.Second))
		}, time.Minute, 50*time.Millisecond)
	}
	req := request("running")
	req.Timeout = time.Minute
	parked := tb.park(running, req)
	awaitPassed(running)
	started := tb.add()
	require.Empty(t, payloads(tb.pop(started, request("started"))))
	awaitPassed(started)

	require.NoError(t, tx.Commit(t.Context()))
	require.Len(t, payloads(tb.pop(started, request("started"))), 1, "the first pop after the commit")
	require.Len(t, payloads(<-parked), 1)
}
