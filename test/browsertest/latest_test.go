package browsertest_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestDashboardEnablesCompactionAndLooksUpAKey(t *testing.T) {
	t.Parallel()
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0]
	b, c := openTab(t, m.URL+"/ui/"), testkit.NewClient(t, m.URL)
	push := func(items ...client.Item) {
		_, err := c.Push(t.Context(), items)
		require.NoError(t, err)
	}
	push(
		client.Item{Queue: "q", Key: markup, Payload: []byte("1")},
		client.Item{Queue: "q", Key: markup, Payload: fmt.Appendf(nil, `{"n":2,"s":%q}`, markup)},
	)

	b.open("do?action=options&queue=q")
	b.fill("new.compaction", "true")
	b.fill("new.tombstoneSeconds", "600")
	b.click("Save options")
	m.Log.Await(t, "compaction:true tombstoneSeconds:600")

	b.open("queue?queue=q")
	b.click("Look up a key")
	b.fill("key", markup)
	b.click("Search")
	b.shows(`(?s)"n": 2.*<i class=injected>`)
	require.Empty(t, b.evaluate(`document.querySelector(".injected, #error")?.outerHTML ?? ""`))
	b.checkAccessibility()

	push(client.Tombstone("q", markup))
	deleted := testkit.Call(t, http.MethodGet, b.evaluate("location.href"), "")
	require.Equal(t, http.StatusNotFound, deleted.Status)
	require.Contains(t, deleted.Body, "the key has no value")
}
