package host_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// kafkaTopic is the topic t, with one partition.
type kafkaTopic struct {
	address string
	produce func(...*kgo.Record)
}

func newKafkaTopic(t testing.TB) kafkaTopic {
	server, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	require.NoError(t, err)
	t.Cleanup(server.Close)
	producer, err := kgo.NewClient(kgo.SeedBrokers(server.ListenAddrs()...), kgo.DefaultProduceTopic("t"))
	require.NoError(t, err)
	t.Cleanup(producer.Close)
	return kafkaTopic{server.ListenAddrs()[0], func(records ...*kgo.Record) {
		require.NoError(t, producer.ProduceSync(t.Context(), records...).FirstErr())
	}}
}

func TestASourceBatchDropsDuplicatesAndRejectsOnlyBadMessages(t *testing.T) {
	t.Parallel()
	topic, database := newKafkaTopic(t), pgtest.New(t, pgtest.Finalized()).URL
	produce := func(bodies ...string) {
		var records []*kgo.Record
		for _, body := range bodies {
			records = append(records, kgo.KeyStringRecord("k", body))
		}
		topic.produce(records...)
	}
	produce(`{"id":1}`, `{"id":2}`, `{"id":1,"again":true}`, `not JSON`, `{"id":3}`)
	c := testkit.NewClient(
		t,
		testkit.StartCluster(
			t, database, 1, "WAGGLE_DEFAULT_QUEUE_OPTIONS=dedupWindowSeconds=0", testkit.ConnectorsFile(
				t,
				"sources: {in: {type: kafka, queue: q, topics: [t], groupId: g, "+
					"idempotencyKeyPath: $.id, bootstrapServers: %q}}",
				topic.address,
			),
		).
			URLs()...,
	)
	require.Equal(
		t,
		[]string{`{"id":1}`, `{"id":2}`, `{"id":3}`},
		testkit.PayloadsByKey(testkit.ReceiveMessages(t, c, "q", 3))["k"],
	)
	var segments int
	require.NoError(
		t,
		testkit.Connections(t, database, 1)[0].QueryRow(t.Context(), `select count(*) from waggle.segment`).
			Scan(&segments),
	)
	require.Equal(t, 1, segments, "the batch is one append")

	produce(`{"id":5}`, `{"id":2}`, `{"id":4}`)
	require.Equal(
		t,
		[]string{`{"id":5}`, `{"id":4}`},
		testkit.PayloadsByKey(testkit.ReceiveMessages(t, c, "q", 2))["k"],
	)
	letters, err := c.DeadLetters(t.Context(), client.DeadLetterQuery{Queue: "q"})
	require.NoError(t, err)
	require.Len(t, letters, 1)
	require.JSONEq(t, `{"base64":"bm90IEpTT04="}`, string(letters[0].Data))
}

func TestSourceKeysExpireAndAreIndependentOfTheKeyValueStore(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	const file = "sources: {a: {type: http, queue: q, dedupWindowDays: 2}, b: {type: http, queue: q}}"
	m := testkit.StartCluster(t, database, 1, testkit.ConnectorsFile(t, file),
		"WAGGLE_MAX_KV_KEYS=1", "WAGGLE_DEFAULT_QUEUE_OPTIONS=dedupWindowSeconds=0")[0]
	c, conn := testkit.NewClient(t, m.URL), testkit.Connections(t, database, 1)[0]
	post := func(requests ...string) (statuses []int) {
		for _, request := range requests {
			source, key, _ := strings.Cut(request, " ")
			statuses = append(
				statuses,
				testkit.PostInbound(t, m.URL+"/inbox/"+source, fmt.Sprintf("%q", request), "Idempotency-Key", key),
			)
		}
		return statuses
	}
	require.Equal(t, []int{202, 202, 202, 200}, post("a 1", "a 2", "b 1", "a 1"))
	_, err := c.KV(t.Context(), client.KVPut("n", "k", nil))
	require.NoError(t, err)
	require.NoError(t, c.Admin().SwitchFeature(t.Context(), client.FeatureKV, false))

	testkit.RunSQL(t, conn, `update waggle.source_key set expires_at = expires_at - interval '3 days'`)
	require.Equal(t, []int{202, 200, 200}, post("a 1", "a 1", "b 1"))
	require.Eventually(
		t,
		func() bool { return c.Admin().RunJob(t.Context(), "source_keys") == nil },
		testkit.Timeout,
		100*time.Millisecond,
	)
	testkit.AwaitSQL(t, conn, `count(*) = 2 from waggle.source_key`)
	require.Equal(
		t,
		[]string{`"a 1"`, `"a 2"`, `"b 1"`, `"a 1"`},
		testkit.PayloadsByKey(testkit.ReceiveMessages(t, c, "q", 4))[""],
	)
}
