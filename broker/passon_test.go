package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

// Who waits for a partition gets it in the commit of the ack that frees it, whatever becomes of the connection.
func TestAnAckPassesItsPartitionOn(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 0)
	proxy := pgtest.NewProxy(t, tb.database.URL)
	b := tb.addAt(proxy.URL())
	tb.stopPeriodicPolls(b) // a poll would try the leased partition, in a flush of its own
	const messages = 6
	tb.push(b, "q", "p", 0, messages)
	one := request("q")
	one.Batch, one.Timeout = 1, time.Minute
	held := tb.pop(b, one)
	for n := range messages - 1 {
		require.Equal(t, numbers(n, n+1), payloads(held))
		next := tb.park(b, one)
		var fired <-chan struct{}
		// These come last: a lost claim is given back in the background, which can add flushes to the next round.
		lost := n >= 3
		if lost {
			fired = proxy.CutOnSync(pgtest.BeforeAnswer, func(sql string) bool { return strings.Contains(sql, "-- Flush (c), first half") })
		}
		before := b.Batching().Flushes
		tb.ackAll(b, "", held)
		held = <-next
		if lost {
			<-fired
		} else {
			require.Equal(t, before+1, b.Batching().Flushes)
		}
	}
	tb.ackAll(b, "", held)
	require.Nil(t, tb.pop(b, request("q")))
}
