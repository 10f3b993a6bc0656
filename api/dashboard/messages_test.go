package dashboard_test

import (
	"fmt"
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// fetchedPage is the HTML of a dashboard page, for tests that need no browser.
type fetchedPage string

func fetchPage(t *testing.T, m *testkit.Member, path string) fetchedPage {
	t.Helper()
	body := testkit.Call(t, http.MethodGet, m.URL+"/ui/"+path, "").Body
	require.NotContains(t, body, "<i class=injected>", path)
	return fetchedPage(body)
}

func (p fetchedPage) text() string {
	words := strings.Fields(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(string(p), " "))
	return html.UnescapeString(strings.Join(words, " "))
}

// link returns the address of the first link with this text, or "".
func (p fetchedPage) link(label string) string {
	found := regexp.MustCompile(`href="\./([^"]*)"[^>]*>` + label + `<`).FindStringSubmatch(string(p))
	if found == nil {
		return ""
	}
	return html.UnescapeString(found[1])
}

// row returns the table row that begins with a link to the group.
func (p fetchedPage) row(group string) fetchedPage {
	_, rest, _ := strings.Cut(string(p), ">"+group+"</a>")
	row, _, _ := strings.Cut(rest, "</tr>")
	return fetchedPage(row)
}

func TestDashboardSearchesMessages(t *testing.T) {
	t.Parallel()
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0]
	c := testkit.NewClient(t, m.URL)
	push := func(items ...client.Item) {
		_, err := c.Push(t.Context(), items)
		require.NoError(t, err)
	}

	// A stalled machine can end even a small scan early.
	search := func(path string) (page fetchedPage) {
		testkit.Eventually(t, "a scan ends before its time limit", func() bool {
			page = fetchPage(t, m, path)
			return !strings.Contains(page.text(), "limit on time")
		})
		return page
	}

	var items []client.Item
	for i := range 60 {
		items = append(items, client.Item{
			Queue: "q", Key: fmt.Sprint("k", i%2), Headers: map[string]string{"h": fmt.Sprint("a=", i)},
			Payload: fmt.Appendf(nil, `{"n":%d,"s":%q}`, i, markup),
		})
	}
	push(items...)
	push(client.Item{Queue: "q", Bytes: []byte{1, 0xfe, 2}, Wire: &client.Wire{Key: []byte{0xff, 0}}})

	first := search("messages?queue=q&key=k1&state=pending")
	require.Contains(t, first.text(), "Search not finished")
	require.NotContains(t, string(first), "live.js", "a search is not refreshed")
	push(items...)
	second := search(first.link("Next"))
	require.Contains(t, second.text(), "Scanned 61 messages, back to the oldest")
	require.Equal(t, 25, strings.Count(first.text(), `{"n":`))
	require.Equal(t, 5, strings.Count(second.text(), `{"n":`))
	require.Contains(t, second.text(), `{"n":9,`)

	require.Contains(t, string(search("messages?queue=q&state=any&notation=text")), "live.js")
	for query, want := range map[string]string{
		"header=h%3Da%3D7":                     `{"n":7,`,
		"payload=%22n%22:42":                   `{"n":42,`,
		"key=ff+00&notation=hexadecimal":       "01 fe 02",
		"payload=%2FgI%3D&notation=base64":     "01 fe 02",
		"payload=absent":                       "121 messages, back to the oldest one selected. No message matches.",
		"state=dead+letter":                    "No message matches.",
		"before=2001-01-01T00:00":              "No retained message is in this range.",
		"from=2999-01-01T00:00":                "No retained message is in this range.",
		"key=z&notation=hexadecimal":           "The key is not valid hexadecimal",
		"payload=" + strings.Repeat("x", 5000): "exceeds 4096 bytes",
	} {
		require.Contains(t, search("messages?queue=q&"+query).text(), want)
	}

	// A match behind more than 100,000 messages takes a second scan.
	push(client.Item{Queue: "large", Payload: []byte(`"needle"`)})
	for range 21 {
		push(slices.Repeat([]client.Item{{Queue: "large"}}, 5000)...)
	}
	page := fetchPage(t, m, "messages?queue=large&payload=needle")
	require.Contains(t, page.text(), "Older ones have not been scanned")
	require.NotContains(t, page.text(), "No message matches")
	for page.link("Continue the search") != "" {
		page = fetchPage(t, m, page.link("Continue the search"))
	}
	require.Regexp(t, `Scanned 105,001 messages.*"needle"`, page.text())
}

func TestDashboardShowsAMessageInEachGroup(t *testing.T) {
	t.Parallel()
	m := testkit.StartKafkaCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0]
	ctx, c := t.Context(), testkit.NewClient(t, m.URL)

	item := client.Item{Queue: "q", Partition: "0", Key: "k"}
	pushed, err := c.Push(ctx, []client.Item{item, item})
	require.NoError(t, err)

	var partitionID string
	pop := func(group string, mode client.DeliveryMode) client.Ack {
		request := client.PopRequest{Queue: "q", Group: group, Mode: "all", Batch: 1, Delivery: mode, Wait: true}
		if mode == client.PerKey {
			request.Batch = 2
		}
		got, err := c.Pop(ctx, request)
		require.NoError(t, err)
		partitionID = got.Messages[0].PartitionID
		return got.Messages[0].Ack()
	}
	settle := func(group string, mode client.DeliveryMode, change func(*client.Ack)) {
		ack := pop(group, mode)
		change(&ack)
		_, err := c.Ack(ctx, group, ack)
		require.NoError(t, err)
	}
	complete := func(*client.Ack) {}
	reject := func(a *client.Ack) { a.Status, a.Error = client.DeadLetter, markup }
	fail := func(a *client.Ack) {
		a.Status, a.Error, a.DelayMs = client.AckFailed, markup, new(time.Hour.Milliseconds())
	}

	row := func(group string, offset int) fetchedPage {
		return fetchPage(t, m, "message?partitionId="+partitionID+"&id="+pushed[offset].MessageID).row(group)
	}
	expect := func(group, first, second string) {
		t.Helper()
		require.Regexp(t, first, row(group, 0).text(), group)
		require.Regexp(t, second, row(group, 1).text(), group)
	}
	press := func(group string, offset int, label string) {
		t.Helper()
		action := row(group, offset).link(label)
		require.NotEmpty(t, action, "%s has no button %s", group, label)
		require.Less(t, testkit.PostInbound(t, m.URL+"/ui/"+action, ""), 400)
	}

	pop("held", client.PerPartition)
	expect("held", `leased Until \S+ \S+ Deliveries: 1\. Seek to it$`, "behind its partition It waits for offset 0")
	settle("waiting", client.PerPartition, fail)
	expect("waiting", `waits for retry Until .*\. Seek to it$`, "behind its partition")
	settle("failed", client.PerPartition, func(a *client.Ack) { a.Status = client.AckFailed })
	expect("failed", "ready", "behind its partition")

	settle("done", client.PerPartition, complete)
	expect("done", "partition settled Acknowledged, unless", "not read yet")
	press("done", 0, "Seek to it")
	expect("done", "not read yet", "not read yet")
	press("done", 1, "Seek to it")
	expect("done", "skipped", "not read yet")

	settle("rejected", client.PerPartition, reject)
	expect("rejected", "dead-lettered.*injected", "not read yet")
	press("rejected", 0, "Replay")
	expect("rejected", `ready \(replayed\)`, "not read yet")

	_, err = c.Pop(ctx, client.PopRequest{Queue: "q", Group: "late", Mode: "new"})
	require.NoError(t, err)
	expect("late", "before the group's start", "before the group's start")

	settle("keyed", client.PerKey, fail)
	expect("keyed", "waits for retry.*injected", "behind its key It waits for offset 0")
	press("keyed", 0, "Retry now")
	expect("keyed", "ready", "behind its key")
	press("keyed", 0, "Dead-letter")
	expect("keyed", "dead-lettered", "ready")

	pop("sqs", client.PerMessage)
	expect("sqs", `message \(SQS\) leased`, "not read yet|ready")
	settle("sqs", client.PerMessage, complete)
	expect("sqs", "leased", "settled Deleted")

	consumer, err := kgo.NewClient(kgo.SeedBrokers(m.KafkaAddress()), kgo.ConsumeTopics("q"),
		kgo.ConsumerGroup("kafka"), kgo.DisableAutoCommit())
	require.NoError(t, err)
	defer consumer.Close()
	records := consumer.PollRecords(ctx, 1).Records()
	require.Len(t, records, 1)
	expect("kafka", "Kafka not committed", "Kafka not committed")
	require.NoError(t, consumer.CommitRecords(ctx, records...))
	expect("kafka", "Kafka committed", "Kafka not committed")

	require.Contains(t, fetchPage(t, m, "messages?id="+pushed[1].MessageID).text(), "Offset 1 ")
}
