package group_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/broker"
)

// An offset before the log's start would make clients apply auto.offset.reset, and by default skip every record.
func TestSeekToTheBeginningGivesTheStartOfTheLog(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.produce(0, 10)

	entry := kmsg.DeleteRecordsRequestTopic{Topic: topic}
	entry.Partitions = []kmsg.DeleteRecordsRequestTopicPartition{{Partition: 0, Offset: 4}}
	request := &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{entry}, TimeoutMillis: 60_000}
	deleted := kafkatest.Do[*kmsg.DeleteRecordsResponse](f.dial(), request)
	require.EqualValues(t, 4, deleted.Topics[0].Partitions[0].LowWatermark)

	f.seek(broker.SeekRequest{Offset: new(int64(0))})
	require.EqualValues(t, 4, f.offset(0).Offset)

	// A client's own commit is returned as it is, as in Kafka.
	require.Zero(t, f.member().commit(0, 2))
	require.EqualValues(t, 2, f.offset(0).Offset)
}

// Completed retention deletes up to the lowest cursor of a partition, and nothing where there is none.
func TestAssignmentDoesNotCompleteTheBacklog(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.produce(0, 10)
	f.produce(1, 10)
	f.exec(`update waggle.queue set options = options || '{"completedRetentionSeconds": 60}'`)

	other := f.member()
	request := other.commitRequest(1, 3, "")
	request.Group = "other"
	other.Send(request)
	require.Zero(t, other.committed())

	f.stable(1)
	require.EqualValues(t, -1, f.cursor("0"), "nobody has read these records")
	require.EqualValues(t, -1, f.offset(0).Offset)
	require.EqualValues(t, 9, f.cursor("1"), "the other group's cursor decides, as it did before")
}

func TestRetentionThatComesAfterTheAssignmentKeepsTheBacklog(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.produce(0, 10)
	f.produce(1, 10)
	other := f.member()
	request := other.commitRequest(1, 3, "")
	request.Group = "other"
	other.Send(request)
	require.Zero(t, other.committed())
	f.stable(1)
	require.EqualValues(t, 9, f.cursor("0"))

	options := map[string]any{"retentionEnabled": true, "completedRetentionSeconds": 60}
	_, err := f.broker.Configure(t.Context(), broker.ConfigureRequest{Tenant: f.tenant, Queue: topic, Options: options})
	require.NoError(t, err)
	require.EqualValues(t, -1, f.cursor("0"))
	require.EqualValues(t, -1, f.offset(0).Offset)
	require.EqualValues(t, 9, f.cursor("1"), "the other group's cursor decides")
}
