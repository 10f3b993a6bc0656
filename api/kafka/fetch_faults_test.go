package kafka_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/broker/seal"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

func TestFetchReportsDatabaseFailuresAsRetriable(t *testing.T) {
	t.Parallel()
	b := kafkatest.New(t, 1).Brokers[0]
	conn := kafkatest.Dial(t, b.Address)
	fetchPush(t, b, "log", 0, "1")
	require.Len(t, fetchDo(t, conn, fetchRequest("log", 0))[0].records, 1)

	waiting := fetchWaiting("log", 1)
	conn.Send(waiting)
	b.Env.DB.Close()
	requireRetriable := func(code int16, offset int64) {
		require.Equal(t, kerr.NotLeaderForPartition.Code, code)
		require.EqualValues(t, -1, offset)
	}
	got := fetchReceive(t, conn, waiting)[0]
	requireRetriable(got.ErrorCode, got.HighWatermark)

	for _, topic := range []string{"log", "uncached"} {
		got = fetchDo(t, conn, fetchRequest(topic, 0))[0]
		requireRetriable(got.ErrorCode, got.HighWatermark)
		listed := fetchListOffset(conn, 6, topic, -1)
		requireRetriable(listed.ErrorCode, listed.Offset)
		deleted := deleteRecordsBelow(conn, topic, -1)
		requireRetriable(deleted.ErrorCode, deleted.LowWatermark)
	}
}

func TestFetchTakesOneStatementAndNeverServesAReplacedSegment(t *testing.T) {
	t.Parallel()
	direct := featuretest.New(t)
	proxy := pgtest.NewProxy(t, direct.URL)
	cluster := kafkatest.On(t, []*featuretest.Plane{direct, featuretest.Open(t, proxy.URL(), nil)})
	conn := kafkatest.Dial(t, cluster.Brokers[1].Address)
	fetchPush(t, cluster.Brokers[0], "log", 0, "1")
	require.Zero(t, fetchListOffset(conn, 6, "log", -2).ErrorCode)

	var reads atomic.Int64
	proxy.CutOn(pgtest.BeforeServer, func(sql string) bool {
		if strings.Contains(sql, "s.body") {
			reads.Add(1)
		}
		return false
	})
	for want := range int64(2) { // from the database, then from the cache
		require.Equal(t, []string{"1"}, fetchDo(t, conn, fetchRequest("log", 0))[0].values())
		require.Equal(t, want+1, reads.Load())
	}

	// After a failover, another segment can have the same offset.
	_, err := direct.Env.DB.Pool().Exec(t.Context(), "delete from waggle.segment")
	require.NoError(t, err)
	successor := &kafkatest.Broker{Plane: featuretest.Open(t, direct.URL, nil)}
	fetchPush(t, successor, "log", 0, "2")
	require.Equal(t, []string{"2"}, fetchDo(t, conn, fetchRequest("log", 0))[0].values())
}

func TestFetchReadsNoMoreSegmentsThanItsLimitsNeed(t *testing.T) {
	t.Parallel()
	b := kafkatest.New(t, 1).Brokers[0]
	value := `"` + strings.Repeat("x", 1000) + `"`
	request := broker.TopicFetch{Tenant: broker.DefaultTenant, MaxBytes: 2500}
	for partition := range 3 {
		for range 3 {
			fetchPush(t, b, "log", partition, value)
		}
		name := broker.TopicPartition{Topic: "log", Partition: partition}
		request.Entries = append(request.Entries, broker.TopicFetchEntry{TopicPartition: name, MaxBytes: 1500})
	}

	logs, release, err := b.Env.Broker.FetchTopics(t.Context(), request)
	require.NoError(t, err)
	defer release()
	for partition, want := range []int{2, 1, 0} {
		require.Len(t, logs[partition].Runs, want)
		require.EqualValues(t, want, logs[partition].Next)
	}
}

func TestFetchNeedsTheKeyOfAnEncryptedTopic(t *testing.T) {
	t.Parallel()
	keys, err := seal.ParseKeys("k " + strings.Repeat("ab", 32))
	require.NoError(t, err)
	ring, err := seal.NewKeyring(keys, uuid.Nil)
	require.NoError(t, err)
	keyless := featuretest.New(t)
	planes := []*featuretest.Plane{keyless}
	for range 2 {
		planes = append(planes, featuretest.Open(t, keyless.URL, ring))
	}
	cluster := kafkatest.On(t, planes)

	fetchPush(t, cluster.Brokers[1], "secret", 0, "1")
	configuration := broker.ConfigureRequest{Tenant: broker.DefaultTenant, Queue: "secret"}
	configuration.Options = map[string]any{"encryptionEnabled": true}
	_, err = planes[1].Env.Broker.Configure(t.Context(), configuration)
	require.NoError(t, err)
	fetchPush(t, cluster.Brokers[1], "secret", 0, "2")

	conn := kafkatest.Dial(t, cluster.Brokers[2].Address)
	require.Equal(t, []string{"1", "2"}, fetchDo(t, conn, fetchRequest("secret", 0))[0].values())

	conn = kafkatest.Dial(t, cluster.Brokers[0].Address)
	got := fetchDo(t, conn, fetchRequest("secret", 0))[0]
	require.Equal(t, []string{"1"}, got.values())
	require.EqualValues(t, 1, got.next)
	require.Equal(t, kerr.KafkaStorageError.Code, fetchDo(t, conn, fetchWaiting("secret", 1))[0].ErrorCode)
}

func TestDrainingEndsAWaitingFetch(t *testing.T) {
	t.Parallel()
	b := kafkatest.New(t, 1).Brokers[0]
	conn := kafkatest.Dial(t, b.Address)
	fetchPush(t, b, "log", 0, "1")

	waiting := fetchWaiting("log", 1)
	conn.Send(waiting)
	began := time.Now()
	b.Env.Broker.Drain(0)
	got := fetchReceive(t, conn, waiting)[0]
	require.Zero(t, got.ErrorCode)
	require.EqualValues(t, 1, got.HighWatermark)
	require.Less(t, time.Since(began), 25*time.Second, "the wait ran to its limit")
}
