package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Dead letters go by the option of their queue, and by the brokers' setting where it has none.
func TestDeadLettersOfAQueueAreKeptAsItsOptionSays(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b, conn := tb.brokers[0], tb.connect()
	for queue, seconds := range map[string]int{"short": 60, "long": 600, "unset": 0} {
		tb.configure(b, queue, map[string]any{"deadLetterRetentionSeconds": seconds, "retryLimit": 0})
		for n, age := range []int{30, 120, 1200} {
			tb.push(b, queue, fmt.Sprint(n), n, n+1)
			require.True(t, b.Ack(t.Context(), DefaultTenant, QueueMode, acksOf(tb.pop(b, request(queue)), AckFailed))[0].DLQ)
			_, err := conn.Exec(t.Context(), "update waggle.dead_letter set failed_at = clock_timestamp() - make_interval(secs => $1) where id = (select max(id) from waggle.dead_letter)", age)
			require.NoError(t, err)
		}
	}
	left := func() (list string) {
		require.NoError(t, conn.QueryRow(t.Context(), `select string_agg(n, ' ' order by n) from (
			select q.name || '=' || count(*) as n from waggle.dead_letter d join waggle.queue q on q.id = d.queue_id group by q.name) l`).Scan(&list))
		return list
	}
	fenced := tb.reign(b)
	for _, row := range []struct {
		setting time.Duration
		rows    int64
		left    string
	}{{0, 3, "long=2 short=1 unset=3"}, {100 * time.Second, 2, "long=2 short=1 unset=1"}} {
		rows, _, err := fenced.CleanDeadLetters(t.Context(), row.setting)
		require.NoError(t, err)
		require.Equal(t, row.rows, rows)
		require.Equal(t, row.left, left())
	}
}
