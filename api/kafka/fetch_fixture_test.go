package kafka_test

import (
	"strconv"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/broker"
)

// fetchPush appends the payloads to a partition as one segment.
func fetchPush(t *testing.T, b *kafkatest.Broker, topic string, partition int, payloads ...string) {
	t.Helper()
	items := make([]broker.PushItem, len(payloads))
	for i, payload := range payloads {
		items[i] = broker.PushItem{Queue: topic, Partition: strconv.Itoa(partition), Payload: []byte(payload)}
	}
	fetchPushItems(t, b, broker.DefaultTenant, items...)
}

func fetchPushItems(t *testing.T, b *kafkatest.Broker, tenant uuid.UUID, items ...broker.PushItem) {
	t.Helper()
	for _, result := range b.Env.Broker.Push(t.Context(), tenant, "", items) {
		require.EqualValues(t, "queued", result.Status, "%+v", result)
	}
}

// fetchRequest asks for partitions 0, 1, ... of a topic from the given offsets, without waiting.
func fetchRequest(topic string, offsets ...int64) *kmsg.FetchRequest {
	asked := kmsg.NewFetchRequestTopic()
	asked.Topic = topic
	for i, offset := range offsets {
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = int32(i), offset, 1<<20
		asked.Partitions = append(asked.Partitions, partition)
	}

	request := kmsg.NewPtrFetchRequest()
	request.Version, request.MinBytes = 12, 1
	request.Topics = append(request.Topics, asked)
	return request
}

// fetchWaiting is fetchRequest with the longest wait.
func fetchWaiting(topic string, offsets ...int64) *kmsg.FetchRequest {
	request := fetchRequest(topic, offsets...)
	request.MaxWaitMillis = 600_000
	return request
}

// fetched is a partition's answer, as franz-go decodes it.
type fetched struct {
	kmsg.FetchResponseTopicPartition
	records []*kgo.Record
	// next is the client's position afterwards.
	next int64
}

func (f fetched) values() []string {
	var values []string
	for _, record := range f.records {
		values = append(values, string(record.Value))
	}
	return values
}

func fetchDo(t *testing.T, conn *kafkatest.Conn, request *kmsg.FetchRequest) []fetched {
	t.Helper()
	conn.Send(request)
	return fetchReceive(t, conn, request)
}

// fetchReceive decodes the answers for the request's first topic.
func fetchReceive(t *testing.T, conn *kafkatest.Conn, request *kmsg.FetchRequest) []fetched {
	t.Helper()
	response := conn.Receive(request).(*kmsg.FetchResponse)
	require.Zero(t, response.ErrorCode)
	require.Zero(t, response.SessionID)

	var answers []fetched
	for i, partition := range response.Topics[0].Partitions {
		require.NotNil(t, partition.RecordBatches)
		options := kgo.ProcessFetchPartitionOpts{Offset: request.Topics[0].Partitions[i].FetchOffset}
		decoded, next := kgo.ProcessFetchPartition(options, &partition, kgo.DefaultDecompressor(), nil)
		if partition.ErrorCode == 0 {
			require.NoError(t, decoded.Err)
		}
		answers = append(answers, fetched{partition, decoded.Records, next})
	}
	return answers
}

// fetchListOffset asks ListOffsets about partition 0.
func fetchListOffset(
	conn *kafkatest.Conn, version int16, topic string, timestamp int64,
) kmsg.ListOffsetsResponseTopicPartition {
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Timestamp = timestamp
	asked := kmsg.NewListOffsetsRequestTopic()
	asked.Topic = topic
	asked.Partitions = append(asked.Partitions, partition)

	request := kmsg.NewPtrListOffsetsRequest()
	request.Version = version
	request.Topics = append(request.Topics, asked)
	return kafkatest.Do[*kmsg.ListOffsetsResponse](conn, request).Topics[0].Partitions[0]
}
