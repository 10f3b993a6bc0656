package dashboard_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
)

// deadLetter pushes an item, and has the group g give it up.
func (o operator) deadLetter(item client.Item, cause string) {
	o.Helper()
	_, err := o.client.Push(o.Context(), []client.Item{item})
	require.NoError(o, err)
	ack := o.pop(item.Queue, "g").Messages[0].Ack()
	ack.Status, ack.Error = client.DeadLetter, cause
	o.ack("g", ack)
}

// command runs the program against the broker, and returns its output.
func (o operator) command(arguments ...string) string {
	o.Helper()
	var out strings.Builder
	process := testkit.StartProcess(o, nil, &out, append(arguments, "--url", o.broker.URL)...)
	require.Zero(o, process.ExitCode(o, time.Minute))
	return out.String()
}

func searchesDeadLetters(o operator) {
	options := map[string]any{"encryptionEnabled": true}
	_, err := o.client.Configure(o.Context(), client.Configuration{Queue: "sealed", Options: options})
	require.NoError(o, err)
	o.fill("sealed", "g", client.PerKey)
	o.deadLetter(client.Item{
		Queue: "sealed", Key: "the-key", TransactionID: "the-id", Headers: map[string]string{"h": "the-header"},
		Payload: []byte(`{"order":"caf\u00e9"}`),
	}, "the-error "+markup)
	o.deadLetter(client.Item{Queue: "sealed", Payload: []byte(`{"order":2}`)}, "other")

	for _, sought := range []string{"e-key", "e-id", "e-header", "e-error", "café", markup} {
		page := o.read("dead-letters?queue=sealed&search=" + url.QueryEscape(sought))
		require.Contains(o, page, "1 found in 2 searched", sought)
		require.Contains(o, page, "the-error "+markup)
		require.NotContains(o, page, "Delete all")
	}
	o.fill("sealed", "h", client.PerKey)
	require.Contains(o, o.read("dead-letters?queue=sealed&group=h&search=order"), "0 found in 0 searched")
	require.JSONEq(o, `{"messages":[],"scanned":0,"unreadable":0}`, o.asStranger("resources/dead-letters"))

	withoutKey := testkit.Call(o, http.MethodGet, o.sharedURL+"/ui/dead-letters?queue=sealed&search=order", "")
	require.Contains(o, withoutKey.Body, "0 found in 2 searched; this broker cannot decrypt 2")

	var listed []client.DeadLetterMessage
	output := o.command("dlq", "list", "sealed", "--contains", "order", "--offset", "1", "--json")
	require.NoError(o, json.Unmarshal([]byte(output), &listed))
	require.Len(o, listed, 1)
	require.Equal(o, "the-id", listed[0].TransactionID)

	for _, query := range []string{"after=x", "limit=x", "queue=%00", "contains=" + strings.Repeat("x", 4097)} {
		got := testkit.Call(o, http.MethodGet, o.broker.URL+"/api/v1/resources/dead-letters?"+query, "")
		require.Equal(o, http.StatusBadRequest, got.Status, query)
	}
	continuesABoundedSearch(o)
}

func continuesABoundedSearch(o operator) {
	o.fill("heavy", "g", client.PerKey)
	o.deadLetter(client.Item{Queue: "heavy"}, "oldest")

	// The copies have the same time, so only their IDs order them.
	testkit.RunSQL(o, testkit.Connections(o.T, o.database, 1)[0], `
		insert into waggle.dead_letter (queue_id, partition_id, group_name, record_offset, message_id, transaction_id,
			payload, error, retry_count, failed_at, pushed_at)
		select queue_id, partition_id, group_name, n, message_id, n, repeat('1', 1 << 20)::bytea, '', 0,
			failed_at, pushed_at
		from waggle.dead_letter, generate_series(1, 34) n where error = 'oldest'`)

	require.Contains(o, o.read("dead-letters?queue=heavy&search=11"), "Continue the search")
	require.Contains(o, o.command("dlq", "list", "heavy", "--contains", "oldest"), "oldest")
	require.Contains(o, o.submit(409, "delete-all-letters&queue=heavy", "counted", "34"), `"counted" value="35"`)
	o.submit(200, "delete-all-letters&queue=heavy", "counted", "35")
	reachesPastOnePage(o)
}

// reachesPastOnePage has more dead letters than a page holds. The oldest has an error of its own.
func reachesPastOnePage(o operator) {
	o.fill("many", "g", client.PerKey)
	o.deadLetter(client.Item{Queue: "many"}, "rare")
	testkit.RunSQL(o, testkit.Connections(o.T, o.database, 1)[0], `
		insert into waggle.dead_letter (queue_id, partition_id, group_name, record_offset, message_id, transaction_id,
			payload, error, retry_count, failed_at, pushed_at)
		select queue_id, partition_id, group_name, n, message_id, n, '1', 'common', 0, failed_at, pushed_at
		from waggle.dead_letter, generate_series(1, 5100) n where error = 'rare'`)

	require.Regexp(o, "By error, among these 5,000 .* older ones remain", o.read("dead-letters?queue=many"))
	require.Regexp(o, "1 found in 5,101 searched|Continue the search", o.read("dead-letters?queue=many&error=rare"))

	form := o.read("do?action=delete-letters&matching=true&queue=many&error=common")
	require.Contains(o, form, "Older dead letters Not included")
	require.Contains(o, o.read("do?action=delete-all-letters&queue=many"), "Dead letters 5,101")
	o.submit(200, "delete-all-letters&queue=many", "counted", "5101")
}
