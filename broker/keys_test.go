package broker

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
	"waggle/internal/domain/keyhash"
	"waggle/pg/schema"
)

func keyedItem(key string, i int) PushItem {
	keyed := item("q", DefaultPartition, i)
	keyed.Metadata, keyed.ByKey = keyed.Metadata.WithKey([]byte(key)), true
	return keyed
}

func TestMetadataRaisesTheRecordFloorAndIsRefusedDuringADowngrade(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	push := func(i int) PushResult {
		return tb.brokers[0].Push(t.Context(), DefaultTenant, "", []PushItem{keyedItem("k", i)})[0]
	}

	require.Equal(t, Queued, push(0).Status)
	require.Equal(t, 3, tb.number("select record_floor from waggle.gate"))

	_, err := tb.migration().RecordsDown(t.Context(), schema.Queues{Names: []string{"q"}}, 2)
	require.NoError(t, err)
	require.Contains(t, push(1).Reason, "waggle migrate queue up")
	require.Equal(t, 1, tb.number("select count(*) from waggle.segment"))
}

func TestKeysFollowAChangeOfKeyPartitions(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 3)
	tb.finalize()
	for i, b := range tb.brokers {
		require.Equal(t, Queued, b.Push(t.Context(), DefaultTenant, "", []PushItem{keyedItem("k", i)})[0].Status)
	}
	change := map[string]any{"keyPartitions": 1000}
	require.ErrorIs(t, tb.setOptions(change), ErrKeyedMessages)
	purged, err := tb.brokers[0].PurgeQueue(t.Context(), DefaultTenant, "q")
	require.NoError(t, err)
	require.EqualValues(t, 3, purged)
	require.NoError(t, tb.setOptions(change))

	// The other brokers still have the old number cached.
	require.Equal(t, Queued, tb.brokers[1].Push(t.Context(), DefaultTenant, "", []PushItem{keyedItem("k", 3)})[0].Status)
	_, err = tb.brokers[2].Transact(t.Context(), Transaction{Tenant: DefaultTenant, Operations: []Operation{{Push: new(keyedItem("k", 4))}}})
	require.NoError(t, err)
	got := tb.pop(tb.brokers[0], request("q"))
	require.Equal(t, numbers(3, 5), payloads(got))
	require.Equal(t, strconv.Itoa(keyhash.Partition([]byte("k"), 1000)), got.Parts[0].Partition)
}

func TestMetadataIsEncryptedAndSurvivesReplay(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2, withKeys(t, strings.Repeat("ab", 32)))
	tb.finalize()
	a, b, sent := tb.brokers[0], tb.brokers[1], keyedItem("confidential", 0)
	tb.encrypt(a, "q", true)
	tb.pushItem(sent)
	tb.send(b, acksOf(tb.pop(b, request("q")), AckDLQ)...)
	require.Empty(t, tb.tablesHolding("confidential"))
	_, err := a.Replay(t.Context(), ReplayRequest{Tenant: DefaultTenant, ID: "1", Scope: ScopeQueue})
	require.NoError(t, err)
	got := tb.pop(b, request("q")).Parts[0].Messages[0]
	require.Equal(t, sent.Metadata, got.Metadata)
	require.Equal(t, sent.Payload, got.Payload)

	var body []byte
	require.NoError(t, a.db.Pool().QueryRow(t.Context(), "select body from waggle.segment limit 1").Scan(&body))
	_, err = segment.Reformat(segment.WithMetadata, segment.Indexed, 1, body)
	require.ErrorIs(t, err, segment.ErrMetadataLoss)
}

func TestRemovedRecordsAreNotDelivered(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	tb.push(tb.brokers[0], "q", "p", 0, 1)
	tb.push(tb.brokers[0], "q", "p", 1, 2)
	_, err := tb.brokers[0].db.Pool().Exec(t.Context(), "update waggle.segment set format = 3, body = $1 where base_offset = 0",
		segment.AppendRecord([]byte{0}, &segment.Record{Removed: true}))
	require.NoError(t, err)
	got := tb.pop(tb.brokers[1], request("q"))
	require.Equal(t, numbers(1, 2), payloads(got))
	require.True(t, tb.send(tb.brokers[1], acksOf(got, AckCompleted)...)[0].LeaseReleased)
}

func TestQueueDefaults(t *testing.T) {
	t.Parallel()
	for document, problem := range map[string]string{`[]`: "JSON object", `{"retry":1}`: "unknown", `{"keyPartitions":0}`: "keyPartitions"} {
		_, err := ParseQueueDefaults(document)
		require.ErrorContains(t, err, problem)
	}
	defaults, err := ParseQueueDefaults(`{"retryBackoffMs":5,"keyPartitions":4}`)
	require.NoError(t, err)
	tb := newBundle(t, 1, func(c *Config) { c.QueueDefaults = defaults })
	tb.push(tb.brokers[0], "pushed", "p", 0, 1)
	require.NoError(t, tb.setOptions(map[string]any{"keyPartitions": 8}))
	_, err = tb.brokers[0].Configure(t.Context(), ConfigureRequest{Tenant: DefaultTenant, Queue: "q", Replace: true})
	require.NoError(t, err)
	const partitions = "select (options->'keyPartitions')::int from waggle.queue where name = $1 and options->>'retryBackoffMs' = '5'"
	require.Equal(t, 4, tb.number(partitions, "pushed"))
	require.Equal(t, 8, tb.number(partitions, "q"))
}
