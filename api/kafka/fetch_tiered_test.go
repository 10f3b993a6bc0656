package kafka_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/memstore"
	"waggle/internal/testkit/tiered"
)

func TestTieredRecordsAreReadOnceTheStoreIsBack(t *testing.T) {
	t.Parallel()
	store, writer := memstore.New(), featuretest.New(t)
	reader := featuretest.Open(t, writer.URL, nil, func(c *broker.Config) { c.Objects = tiered.NewReader(t, store) })
	cluster := kafkatest.On(t, []*featuretest.Plane{writer, reader})
	fetchPush(t, cluster.Brokers[0], "log", 0, "1", "2")
	tiered.Move(t, writer.URL, store, "log")
	fetchPush(t, cluster.Brokers[0], "log", 0, "3")
	conn := kafkatest.Dial(t, cluster.Brokers[1].Address)

	store.Fail(errors.New("connection refused"))
	request := fetchRequest("log", 0)
	for version, want := range map[int16]*kerr.Error{5: kerr.NotLeaderForPartition, 6: kerr.KafkaStorageError} {
		request.Version = version
		got := fetchDo(t, conn, request)[0]
		require.Equal(t, want.Code, got.ErrorCode)
		require.Empty(t, got.records)
	}
	require.Equal(t, kerr.NotLeaderForPartition.Code, fetchListOffset(conn, 7, "log", 1).ErrorCode)

	store.Fail(nil)
	found := fetchListOffset(conn, 7, "log", 1)
	require.Zero(t, found.ErrorCode)
	require.Zero(t, found.Offset)

	request.IsolationLevel = 1
	require.Equal(t, []string{"1", "2", "3"}, fetchDo(t, conn, request)[0].values())
}
