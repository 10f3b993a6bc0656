package kafka_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/broker"
)

// deleteRecordsBelow sends DeleteRecords for partition 0.
func deleteRecordsBelow(conn *kafkatest.Conn, topic string, offset int64) kmsg.DeleteRecordsResponseTopicPartition {
	asked := kmsg.NewDeleteRecordsRequestTopic()
	asked.Topic = topic
	asked.Partitions = []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}

	request := kmsg.NewPtrDeleteRecordsRequest()
	request.Version = 2
	request.Topics = append(request.Topics, asked)
	return kafkatest.Do[*kmsg.DeleteRecordsResponse](conn, request).Topics[0].Partitions[0]
}

func TestDeleteRecords(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.New(t, 2)
	cached := cluster.Brokers[0]
	reader, admin := kafkatest.Dial(t, cached.Address), kafkatest.Dial(t, cluster.Brokers[1].Address)
	fetchPush(t, cached, "log", 0, "0", "1")
	fetchPush(t, cached, "log", 0, "2", "3", "4")

	require.EqualValues(t, 3, deleteRecordsBelow(admin, "log", 3).LowWatermark)
	require.EqualValues(t, 3, deleteRecordsBelow(admin, "log", 1).LowWatermark)
	for _, offset := range []int64{6, -2} {
		require.Equal(t, kerr.OffsetOutOfRange.Code, deleteRecordsBelow(admin, "log", offset).ErrorCode)
	}

	// The other broker has the whole segment in its cache.
	require.Equal(t, kerr.OffsetOutOfRange.Code, fetchDo(t, reader, fetchRequest("log", 2))[0].ErrorCode)
	got := fetchDo(t, reader, fetchRequest("log", 3))[0]
	require.Equal(t, []string{"3", "4"}, got.values())
	require.EqualValues(t, 3, got.LogStartOffset)
	require.EqualValues(t, 3, fetchListOffset(reader, 6, "log", -2).Offset)
	require.EqualValues(t, 3, fetchListOffset(reader, 6, "log", 0).Offset)
	require.Equal(t, []string{"3", "4"}, cached.Consume(t, broker.DefaultTenant, "log"))

	require.EqualValues(t, 5, deleteRecordsBelow(admin, "log", -1).LowWatermark)
	fetchPush(t, cached, "log", 0, "5")
	require.Equal(t, []string{"5"}, fetchDo(t, reader, fetchRequest("log", 5))[0].values())

	fetchPush(t, cached, "unwritten", 1, "1")
	require.Equal(t, kmsg.NewDeleteRecordsResponseTopicPartition(), deleteRecordsBelow(admin, "unwritten", -1))
	fetchPushItems(t, cached, uuid.New(), broker.PushItem{Queue: "theirs", Partition: "0", Payload: []byte("1")})
	require.Equal(t, kerr.UnknownTopicOrPartition.Code, deleteRecordsBelow(admin, "theirs", -1).ErrorCode)
}
