package browsertest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// copyText returns what the browser copies from the first element whose text has the part.
func (b tab) copyText(selector, part string) string {
	b.Helper()
	return b.evaluate(fmt.Sprintf(`getSelection().selectAllChildren(
		[...document.querySelectorAll(%q)].find(e => e.textContent.includes(%q))); getSelection().toString()`,
		selector, part))
}

// searchFor pastes a text into a page's field, and returns the number of rows that link to a result.
func (b tab) searchFor(page, field, text, result string) string {
	b.Helper()
	b.open(page)
	b.evaluate(fmt.Sprintf(`document.getElementsByName(%q)[0].focus(); ""`, field))
	b.evaluate(fmt.Sprintf(`String(document.execCommand("insertText", false, %q))`, text))
	b.click("Search")
	return b.evaluate(fmt.Sprintf(`String(document.querySelectorAll("tr:has(a[href^='./%s?'])").length)`, result))
}

func TestTextThatIsCopiedFromAPageIsFound(t *testing.T) {
	t.Parallel()
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0]
	b, c := openTab(t, m.URL+"/ui/"), testkit.NewClient(t, m.URL)
	_, err := c.DeclareApp(t.Context(), "shop")
	require.NoError(t, err)

	// The sought message is the oldest, behind more than a page of similar ones.
	const queue, sought = "shop.normal", `{"note":"other","to":["Z\u00fcrich \u0026  Bern",1]}`
	items := make([]client.Item, 60)
	for i := range items {
		items[i] = client.Item{
			Queue: queue, Payload: []byte(`{"note":"another"}`), Headers: map[string]string{taskinfo.TaskHeader: "t"},
		}
	}
	items[0].Payload = []byte(sought)
	_, err = c.Push(t.Context(), items)
	require.NoError(t, err)

	request := client.PopRequest{Queue: queue, Group: "g", Mode: "all", Delivery: client.PerMessage, Batch: len(items)}
	got, err := c.Pop(t.Context(), request)
	require.NoError(t, err)
	require.Len(t, got.Messages, len(items))
	for i := range got.Messages {
		ack := got.Messages[i].Ack()
		ack.Status, ack.Error = client.DeadLetter, "failed"
		if i == 0 {
			ack.Error = "failed:\n\tat  send()"
		}
		_, err = c.Ack(t.Context(), "g", ack)
		require.NoError(t, err)
	}

	b.open("messages?id=" + got.Messages[0].ID)
	whole := b.copyText("pre", "other")
	require.Contains(t, whole, `"note": "other"`)
	for _, text := range []string{`"note": "other"`, whole} {
		require.Equal(t, "1", b.searchFor("messages", "payload", text, "message"), text)
		require.Equal(t, "1", b.searchFor("jobs?app=shop", "contains", text, "job"), text)
		require.Equal(t, "1", b.searchFor("dead-letters", "search", text, "dead-letter"), text)
	}

	preview := b.copyText("td .mono", "Bern")
	b.evaluate(`document.querySelector("a[href^='./dead-letter?']").textContent = "Open"`)
	b.click("Open")
	trace := b.copyText("pre", "send()")
	for _, text := range []string{preview, trace} {
		require.Equal(t, "1", b.searchFor("dead-letters", "search", text, "dead-letter"), text)
	}

	b.searchFor("messages", "id", got.Messages[0].ID+" ", "message")
	b.shows(`"note": "other"`)

	for _, command := range [][]string{{"dlq", "list", queue}, {"job", "list", "--app", "shop"}} {
		arguments := append(command, "--contains", whole, "--json", "--url", m.URL)
		process := testkit.StartProcess(t, nil, nil, arguments...)
		require.Zero(t, process.ExitCode(t, time.Minute))
		require.Equal(t, 1, strings.Count(process.Log.String(), `"note"`), command)
	}
}
