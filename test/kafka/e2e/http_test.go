package e2e_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/client"
	"waggle/internal/testkit"
)

func TestKafkaAndHTTPShareQueues(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, "WAGGLE_RETENTION_INTERVAL=200ms")

	for name, test := range map[string]func(*testing.T, *cluster){
		"records come back byte for byte":           recordsComeBackByteForByte,
		"messages cross in both directions":         messagesCross,
		"lag and seek apply to a Kafka group":       lagAndSeekApply,
		"retention waits for a Kafka group":         retentionWaits,
		"compaction handles binary keys, and nulls": compactionHandlesBinaryKeys,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, c)
		})
	}
}

// contents returns what a producer chooses of each record, as text that tells null from empty.
func contents(records []*kgo.Record) []string {
	var texts []string
	for _, r := range records {
		text := fmt.Sprintf("%#v %#v %d", r.Key, r.Value, r.Timestamp.UnixMilli())
		for _, header := range r.Headers {
			text += fmt.Sprintf(" %q=%#v", header.Key, header.Value)
		}
		texts = append(texts, text)
	}
	return texts
}

func recordsComeBackByteForByte(t *testing.T, c *cluster) {
	c.createTopic(t, "exact", 1)
	c.createTopic(t, "exact-copy", 1)
	repeated := []kgo.RecordHeader{
		{Key: "trace", Value: []byte("first")},
		{Key: "binary", Value: []byte{0, 0xff}},
		{Key: "trace", Value: []byte("second")},
		{Key: "null"},
		{Key: "", Value: []byte{}},
	}
	unsorted := []kgo.RecordHeader{{Key: "z", Value: []byte("1")}, {Key: "a", Value: []byte("2")}}
	records := []*kgo.Record{
		{Key: []byte{0xff, 0, 0xfe}, Headers: repeated},
		{Key: []byte{}, Value: []byte{}},
		{Key: []byte("text"), Value: []byte("null"), Headers: unsorted},
		{Key: []byte(strings.Repeat("k", 2000)), Value: []byte{0x80, 0, 1}},
		{Value: []byte(`{"b": 1.0, "a":"<\u00e9>"}`)},
		{Value: []byte(" {}\n")},
		{Value: []byte(`{"base64":"AA=="}`)},
		{Value: []byte(`"quoted"`)},
	}
	for i, record := range records {
		record.Topic = "exact"
		record.Timestamp = time.UnixMilli(int64(1_700_000_000_000 - i))
	}
	sent := contents(records)

	c.produce(t, records...)
	require.Equal(t, sent, contents(c.read(t, "exact", len(sent))))

	for copied := 0; copied < len(sent); {
		copied += copyOverHTTP(t, c.brokers[1].URL, "exact", "exact-copy")
	}
	require.Equal(t, sent, contents(c.read(t, "exact-copy", len(sent))))
}

// copyOverHTTP pops once and pushes each message's data with its wire object, as a client without an SDK would. It
// returns the number of messages.
func copyOverHTTP(t *testing.T, url, from, to string) int {
	popped := testkit.Call(t, http.MethodGet, url+"/api/v1/pop/queue/"+from+"?batch=100&autoAck=true&wait=true", "")
	require.Equal(t, http.StatusOK, popped.Status, popped.Body)
	var response struct{ Messages []map[string]json.RawMessage }
	require.NoError(t, json.Unmarshal([]byte(popped.Body), &response))

	// The items are built as text, because json.Marshal would reformat the payloads.
	var items []string
	for _, message := range response.Messages {
		item := fmt.Sprintf(`"queue":%q,"payload":%s`, to, message["data"])
		for _, name := range []string{"key", "headers", "wire"} {
			if message[name] != nil {
				item += fmt.Sprintf(",%q:%s", name, message[name])
			}
		}
		items = append(items, "{"+item+"}")
	}

	pushed := testkit.Call(t, http.MethodPost, url+"/api/v1/push", `{"items":[`+strings.Join(items, ",")+`]}`)
	require.Equal(t, http.StatusCreated, pushed.Status, pushed.Body)
	return len(items)
}

func messagesCross(t *testing.T, c *cluster) {
	const keys = 40
	c.createTopic(t, "shared", 7)
	var records []*kgo.Record
	var items []client.Item
	for i := range keys {
		key := "customer-" + strconv.Itoa(i)
		record := &kgo.Record{Topic: "shared", Key: []byte(key), Value: []byte(`{"from":"kafka"}`)}
		record.Headers = []kgo.RecordHeader{{Key: "for", Value: []byte(key)}}
		records = append(records, record)

		item := client.Item{Queue: "shared", Key: key, Payload: json.RawMessage(`{"from":"http"}`)}
		item.Headers = map[string]string{"for": key}
		items = append(items, item)
	}
	c.produce(t, records...)
	c.push(t, items...)

	// Each key has both of its messages in the partition that franz-go chose.
	want := map[string][]string{}
	for _, r := range records {
		want[string(r.Key)] = []string{
			fmt.Sprintf(`%d {"from":"kafka"} %s`, r.Partition, r.Key),
			fmt.Sprintf(`%d {"from":"http"} %s`, r.Partition, r.Key),
		}
	}

	overKafka := map[string][]string{}
	for _, r := range c.read(t, "shared", 2*keys) {
		require.Len(t, r.Headers, 1)
		text := fmt.Sprintf("%d %s %s", r.Partition, r.Value, r.Headers[0].Value)
		overKafka[string(r.Key)] = append(overKafka[string(r.Key)], text)
	}
	require.Equal(t, want, overKafka)

	overHTTP := map[string][]string{}
	for _, m := range testkit.ReceiveMessages(t, c.http, "shared", 2*keys) {
		overHTTP[m.Key] = append(overHTTP[m.Key], fmt.Sprintf("%s %s %s", m.Partition, m.Data, m.Headers["for"]))
	}
	require.Equal(t, want, overHTTP)

	c.push(t, client.Item{Queue: "shared", Payload: json.RawMessage(`"no key"`)})
	keyless := func(r *kgo.Record) bool { return r.Key == nil && r.Partition == 0 && string(r.Value) == `"no key"` }
	require.True(t, slices.ContainsFunc(c.read(t, "shared", 2*keys+1), keyless))
}

// joinedGroup creates a topic of one partition, and returns a member of the group of the same name that has read ten
// records and committed none. Each record is a segment.
func joinedGroup(t *testing.T, c *cluster, name string) (*kgo.Client, []*kgo.Record) {
	c.createTopic(t, name, 1)
	for i := range 10 {
		c.produce(t, &kgo.Record{Topic: name, Value: []byte(strconv.Itoa(i))})
	}

	member := c.client(t, kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), kgo.DisableAutoCommit())
	return member, poll(t, member, 10)
}

func lagAndSeekApply(t *testing.T, c *cluster) {
	lag := func() int64 {
		queues, err := c.http.Admin().Group(t.Context(), "sought")
		require.NoError(t, err)
		require.Len(t, queues["sought"].Partitions, 1)
		return queues["sought"].Partitions[0].OffsetLag
	}
	member, records := joinedGroup(t, c, "sought")

	require.NoError(t, member.CommitRecords(t.Context(), records[5]))
	require.EqualValues(t, 4, lag())
	require.NoError(t, member.CommitRecords(t.Context(), records[9]))
	require.Zero(t, lag())

	_, err := c.http.Seek(t.Context(),
		client.SeekRequest{Group: "sought", Queue: "sought", Partition: "0", Offset: new(int64(3))})
	require.NoError(t, err)
	require.EqualValues(t, 7, lag())
	require.Equal(t, contents(records[3:]), contents(poll(t, member, 7)))
}

func retentionWaits(t *testing.T, c *cluster) {
	start := func() int64 {
		fetched, err := c.http.Fetch(t.Context(), "retained", "0", 0)
		require.NoError(t, err)
		return fetched.Start
	}
	member, records := joinedGroup(t, c, "retained")
	require.NoError(t, member.CommitRecords(t.Context(), records[3]))

	options := map[string]any{"retentionEnabled": true, "completedRetentionSeconds": 1, "dedupWindowSeconds": 0}
	_, err := c.http.Configure(t.Context(), client.Configuration{Queue: "retained", Options: options})
	require.NoError(t, err)
	eventually(t, "the committed records are deleted", func() bool { return start() >= 4 })
	require.Equal(t, contents(records[4:]), contents(c.read(t, "retained", 1)[:6]))

	require.NoError(t, member.CommitRecords(t.Context(), records[7]))
	eventually(t, "retention follows the next commit", func() bool { return start() >= 8 })
	require.EqualValues(t, 8, start())
}

func compactionHandlesBinaryKeys(t *testing.T, c *cluster) {
	c.createTopic(t, "compacted", 1, "cleanup.policy", "compact", "min.compaction.lag.ms", "0")
	updated, deleted, similar := []byte{0xff, 1}, []byte{0xff, 2}, []byte{0xfe, 1}
	records := []*kgo.Record{
		{Key: updated, Value: []byte{1}},
		{Key: similar, Value: []byte{2}},
		{Key: deleted, Value: []byte{3}},
		{Key: updated, Value: []byte{4}},
		{Key: deleted},
	}
	for _, record := range records {
		record.Topic = "compacted"
	}
	c.produce(t, records...)

	// The job would otherwise start within ten seconds. A failure means that no broker leads yet.
	eventually(t, "the leader compacts", func() bool { return c.http.Admin().RunJob(t.Context(), "compaction") == nil })
	var survivors []*kgo.Record
	eventually(t, "the superseded records are gone", func() bool {
		survivors = c.read(t, "compacted", 3)
		return len(survivors) == 3
	})
	require.Equal(t, contents([]*kgo.Record{records[1], records[3], records[4]}), contents(survivors))
	require.Equal(t, []int64{1, 3, 4}, []int64{survivors[0].Offset, survivors[1].Offset, survivors[2].Offset})

	latest := c.brokers[0].URL + "/api/v1/resources/keys?queue=compacted&keyBase64="
	require.Contains(t, testkit.Call(t, http.MethodGet, latest+"%2FwE%3D", "").Body, `"data":{"base64":"BA=="}`)
	require.Contains(t, testkit.Call(t, http.MethodGet, latest+"%2FwI%3D", "").Body, "key_not_found")
}
