package cli_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/removal"
	"waggle/pg/pgtest"
)

func TestReadingAndDeletingKeys(t *testing.T) {
	s := testkit.NewShell(t)
	require.Contains(t, s.Run(1, "", "queue tombstone prices apple"), "not found")
	s.Run(0, "40\n45\n", "push prices --key apple")
	require.Contains(t, s.Run(1, "", "queue tombstone prices apple"), "compaction=true")
	require.Contains(t, s.Run(1, "", "queue get prices apple"), "compaction")

	configured := s.Run(0, "", "queue configure prices compaction=TRUE compactionDelaySeconds=5m tombstoneSeconds=2d")
	require.Regexp(t, `(?s)compaction +true.*compactionDelaySeconds +300.*tombstoneSeconds +172800`, configured)
	require.Equal(t, "45\n", s.Run(0, "", "queue get prices apple"))
	require.Regexp(t, `"offset": ?1,`, s.Run(0, "", "queue get prices apple --json"))

	s.Run(0, "", "queue tombstone prices apple")
	require.Contains(t, s.Run(1, "", "queue get prices apple"), "no value")
	require.Equal(t, "null\n", s.Run(0, "", "tail prices -n 1 --data-only"))

	s.Run(0, "55\n", "push prices --key pear --partition north")
	require.Equal(t, "55\n", s.Run(0, "", "queue get prices pear --partition north"))
	s.Run(0, "", "queue tombstone prices pear --partition north")
	s.Run(1, "", "queue get prices pear --partition north")
}

// compactedShell serves a partition p of queue q in which only the payloads 1, 3 and 12 survive. A billion removed
// records lie between 3 and 12, and the log ends with removed ones. between is a time within the removed run.
func compactedShell(t *testing.T) (s testkit.Shell, between time.Time) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.StartCluster(t, database, 1)[0]
	c := testkit.NewClient(t, m.URL)
	push := func(first int) {
		var items []client.Item
		for n := first; n < first+5; n++ {
			id, payload := fmt.Sprint("t-", n), fmt.Append(nil, n)
			items = append(items, client.Item{Queue: "q", Partition: "p", TransactionID: id, Payload: payload})
		}
		_, err := c.Push(t.Context(), items)
		require.NoError(t, err)
	}

	push(0)
	push(5)
	require.NoError(t, testkit.ConnectTo(t, database).QueryRow(t.Context(), "select now()").Scan(&between))
	log := removal.Open(t, database, "q", "p")
	log.AppendRun(longRun)
	push(10)
	push(15)
	log.Remove(func(offset int64) bool { return offset != 1 && offset != 3 && offset != longRun+12 })

	cold := testkit.StartCluster(t, database, 1)[0]
	return testkit.Shell{T: t, URL: cold.URL, Dir: t.TempDir()}, between
}

const longRun = 1_000_000_000

func TestTailAndWhyPassRemovedRecords(t *testing.T) {
	s, _ := compactedShell(t)
	require.Equal(t, "1\n3\n12\n", s.Run(0, "", "tail q --all --data-only"))
	require.Equal(t, "3\n12\n", s.Run(0, "", "tail q -n 2 --data-only"))
	require.Equal(t, "1\n3\n12\n", s.Run(0, "", "tail q --data-only"))

	for _, id := range []string{"t-2", "t-7"} {
		require.Contains(t, s.Run(0, "", "why q --partition p --transaction-id "+id), "compaction removed")
	}

	body := fmt.Sprintf(`{"entries":[{"queue":"q","partition":"p","offset":%d}]}`, longRun+13)
	got := testkit.Call(t, http.MethodPost, s.URL+"/api/v1/fetch", body).Body
	require.Contains(t, got, `"records":[]`)
	require.Contains(t, got, fmt.Sprintf(`"nextOffset":%d`, longRun+20))
}

func TestSeekAndLagPassRemovedRecords(t *testing.T) {
	s, between := compactedShell(t)
	c := testkit.NewClient(t, s.URL)

	for i, step := range []struct {
		seek client.SeekRequest
		want string
	}{
		{client.SeekRequest{To: new(time.Unix(0, 0))}, "1 3 12"},
		{client.SeekRequest{Offset: new(int64(2))}, "3 12"},
		{client.SeekRequest{Offset: new(int64(7))}, "12"},
		{client.SeekRequest{Offset: new(int64(longRun / 2))}, "12"},
		{client.SeekRequest{To: &between}, "12"},
		{client.SeekRequest{Offset: new(int64(longRun + 13))}, ""},
	} {
		for _, mode := range []client.DeliveryMode{client.PerPartition, client.PerKey} {
			group := string(mode)
			settings := client.ConfigureGroupRequest{Group: group, Queue: "q", Delivery: mode}
			_, err := c.ConfigureGroup(t.Context(), settings)
			require.NoError(t, err)

			step.seek.Group, step.seek.Queue, step.seek.Partition = group, "q", "p"
			_, err = c.Seek(t.Context(), step.seek)
			require.NoError(t, err)
			require.Equal(t, step.want, consumeUntilNoLag(t, c, mode), "step %d, %s delivery", i, mode)
		}
	}

	queue, err := c.Queue(t.Context(), "q")
	require.NoError(t, err)
	require.Zero(t, queue.Totals.Pending+queue.Totals.Processing)

	depth := testkit.Call(t, http.MethodGet, s.URL+"/api/v1/resources/queues/q/depth?group=partition", "").Body
	require.Contains(t, depth, `"pending":0`)
	require.NotRegexp(t, `"pending":[1-9]`, depth)
}

// consumeUntilNoLag returns the payloads that the group named after the mode receives until its lag is 0.
func consumeUntilNoLag(t *testing.T, c *client.Client, mode client.DeliveryMode) string {
	t.Helper()
	request := client.PopRequest{Queue: "q", Group: string(mode), Delivery: mode, Batch: 100, AutoAck: true}
	var payloads []string
	testkit.EventuallyEvery(t, 10*time.Millisecond, "the group "+request.Group+" has no lag", func() bool {
		got, err := c.Pop(t.Context(), request)
		require.NoError(t, err)
		for i := 0; got != nil && i < len(got.Messages); i++ {
			payloads = append(payloads, string(got.Messages[i].Data))
		}

		state, err := c.Delivery(t.Context(), client.DeliveryQuery{Queue: "q", Group: request.Group})
		require.NoError(t, err)
		return state.Pending == 0
	})
	return strings.Join(payloads, " ")
}
