package queuecopy_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

type copyTest struct {
	testkit.Shell
	from, to *client.Client
	command  string
}

func newCopyTest(t *testing.T) copyTest {
	t.Parallel()
	start := func() string {
		return testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, "WAGGLE_SPOOL_DIR="+t.TempDir())[0].URL
	}
	from, to := start(), start()
	return copyTest{
		testkit.Shell{T: t, URL: from},
		testkit.NewClient(t, from),
		testkit.NewClient(t, to),
		"copy --from " + from + " --to " + to + " --all",
	}
}

func (c copyTest) push(partition string, from, to int) {
	var items []client.Item
	for n := from; n < to; n++ {
		items = append(items, client.Item{
			Queue: "q", Partition: partition, TransactionID: fmt.Sprint(n), Payload: fmt.Appendf(nil, `{ "<n>": %d.0 }`, n), Key: "k", Headers: map[string]string{"h": "v"},
		})
	}
	_, err := c.from.Push(c.Context(), items)
	require.NoError(c, err)
}

func (c copyTest) pop(side *client.Client, group string, batch int) (ids []string) {
	got, err := side.Pop(c.Context(), client.PopRequest{Queue: "q", Group: group, Batch: batch, AutoAck: true})
	require.NoError(c, err)
	for i := 0; got != nil && i < len(got.Messages); i++ {
		m := got.Messages[i]
		require.Equal(c, `{ "<n>": `+m.TransactionID+`.0 }kv`, string(m.Data)+m.Key+m.Headers["h"])
		ids = append(ids, m.TransactionID)
	}
	return ids
}

func TestCopyMovesOptionsMessagesAndPositions(t *testing.T) {
	c := newCopyTest(t)
	c.Run(0, "", "queue configure q dedupWindowSeconds=0 retentionEnabled=true retryLimit=9")
	c.push("p", 0, 5)
	_, err := c.from.PurgeQueue(t.Context(), "q") // the offsets of the two sides differ
	require.NoError(t, err)
	c.pop(c.from, "early", 1)
	c.push("p", 5, 9)
	c.push("p", 5, 6)
	c.Run(0, "", "queue configure q dedupWindowSeconds=600")
	c.pop(c.from, "early", 2)
	c.pop(c.from, "late", 1)

	require.Regexp(t, `q +5 +5 +\w{16} +2 +0 +0`, c.Run(0, "", c.command))
	require.Equal(t, []string{"7"}, c.pop(c.to, "early", 1))
	require.Regexp(t, `(?s)further ahead.*q +0 +5 `, c.Run(0, "", c.command))
	require.Equal(t, []string{"8", "5"}, c.pop(c.to, "early", 9))
	source, _ := c.from.Queue(t.Context(), "q")
	target, err := c.to.Queue(t.Context(), "q")
	require.NoError(t, err)
	require.Equal(t, source.Options, target.Options)
	require.Len(t, target.Partitions, 1)

	c.push("p", 20, 23)
	_, err = c.from.PurgeQueue(t.Context(), "q")
	require.NoError(t, err)
	require.Regexp(t, ` 2 +3 +0\n`, c.Run(0, "", c.command), "expired messages are reported")
	c.Run(0, "", "spool maintenance on")
	c.push("p", 30, 31)
	require.Contains(t, c.Run(1, "", c.command), "has spooled messages")

	c.from = c.to
	c.push("new", 40, 41)
	require.Equal(t, []string{"40"}, c.pop(c.to, "late", 9), "the group is registered at the target")
	require.Contains(
		t,
		c.Run(2, "", c.command+" --to-tenant 00000000-0000-4000-8000-00000000000b"),
		"ignores the tenant header",
	)
	require.Contains(t, c.Run(1, "", c.command), "that this copy did not write")
	require.Contains(t, c.Run(1, "", "copy --queue q --from "+c.URL+" --to "+c.URL), "the same queue")
}

func TestCopyResumesAfterAKillAndFollows(t *testing.T) {
	c := newCopyTest(t)
	c.Run(0, "", "queue configure q dedupWindowSeconds=0")
	c.push("p", 0, 30_000)
	reaches := func(partition string, end int64) {
		testkit.Eventually(t, "messages arrive", func() bool {
			page, _ := c.to.Fetch(t.Context(), "q", partition, 1<<30)
			return page.End >= end
		})
	}
	follow := func() *testkit.Process {
		return testkit.StartProcess(t, nil, nil, strings.Fields(c.command+" --follow")...)
	}
	first, second := follow(), follow()
	reaches("p", 1)
	first.Kill()
	second.Log.Await(t, "following")
	c.push("later", 0, 3)
	reaches("later", 3)
	second.Signal(syscall.SIGINT)
	require.Zero(t, second.ExitCode(t, testkit.Timeout), second.Log.String())
	require.Regexp(t, `q +0 +30003 `, c.Run(0, "", c.command))
	_, err := c.to.PurgeQueue(t.Context(), "q")
	require.NoError(t, err)
	require.Contains(t, c.Run(1, "", c.command), "deleted at the target")
}
