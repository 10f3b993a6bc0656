package standbytest_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit"
)

// kafka returns a Kafka request. Its description is the name of the error code that codeOf picks from the response.
func kafka[R kmsg.Response](sent kmsg.Request, codeOf func(R) int16) request {
	return func(t *testing.T, m *testkit.Member) string {
		response := kafkatest.Do[R](kafkatest.Dial(t, m.KafkaAddress()), sent)
		return fmt.Sprint(kerr.ErrorForCode(codeOf(response)))
	}
}

const noError = "<nil>"

func (c *cluster) testKafka(t *testing.T) {
	const topic = "topic"

	create := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: topic, NumPartitions: 1, ReplicationFactor: 1},
	}}
	c.repeat(t, "CreateTopics", kafka(create, func(r *kmsg.CreateTopicsResponse) int16 {
		return r.Topics[0].ErrorCode
	}), noError, "TOPIC_ALREADY_EXISTS")

	grow := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: 2}}}
	c.repeat(t, "CreatePartitions", kafka(grow, func(r *kmsg.CreatePartitionsResponse) int16 {
		return r.Topics[0].ErrorCode
	}), noError, "INVALID_PARTITIONS")

	alter := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("3600000")}},
	}}}
	c.repeat(t, "IncrementalAlterConfigs", kafka(alter, func(r *kmsg.IncrementalAlterConfigsResponse) int16 {
		return r.Resources[0].ErrorCode
	}), noError, noError)

	batch := kafkatest.Batch(kafkatest.Values("a")...)
	batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence = 7, 0, 0
	produce := kafkatest.Produce(topic, 0, kafkatest.Encode(batch))
	c.repeat(t, "Produce", kafka(produce, func(r *kmsg.ProduceResponse) int16 {
		require.Zero(t, r.Topics[0].Partitions[0].BaseOffset)
		return r.Topics[0].Partitions[0].ErrorCode
	}), noError, noError)

	trim := &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}},
	}}}
	c.repeat(t, "DeleteRecords", kafka(trim, func(r *kmsg.DeleteRecordsResponse) int16 {
		return r.Topics[0].Partitions[0].ErrorCode
	}), noError, noError)

	c.testKafkaGroups(t, topic)
	c.testKafkaTransaction(t, topic)

	c.repeat(t, "DeleteTopics", deleteTopic(topic), noError, "UNKNOWN_TOPIC_OR_PARTITION")
}

func deleteTopic(name string) request {
	remove := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{name}}
	return kafka(remove, func(r *kmsg.DeleteTopicsResponse) int16 { return r.Topics[0].ErrorCode })
}

func deleteGroup(name string) request {
	remove := &kmsg.DeleteGroupsRequest{Groups: []string{name}}
	return kafka(remove, func(r *kmsg.DeleteGroupsResponse) int16 { return r.Groups[0].ErrorCode })
}

func (c *cluster) testKafkaGroups(t *testing.T, topic string) {
	const group = "readers"

	offsets := &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1}
	offsets.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}},
	}}
	commit := kafka(offsets, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	c.repeat(t, "OffsetCommit", commit, noError, noError)

	forget := &kmsg.OffsetDeleteRequest{Group: group, Topics: []kmsg.OffsetDeleteRequestTopic{{
		Topic: topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 0}},
	}}}
	c.repeat(t, "OffsetDelete", kafka(forget, func(r *kmsg.OffsetDeleteResponse) int16 { return r.ErrorCode }),
		noError, noError)

	require.Equal(t, noError, commit(t, c.first))
	c.repeat(t, "DeleteGroups", deleteGroup(group), noError, "GROUP_ID_NOT_FOUND")
}

func (c *cluster) testKafkaTransaction(t *testing.T, topic string) {
	id := "writer"
	begin := &kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 600_000}
	producer := kafkatest.Do[*kmsg.InitProducerIDResponse](kafkatest.Dial(t, c.first.KafkaAddress()), begin).ProducerID

	add := &kmsg.AddPartitionsToTxnRequest{TransactionalID: id, ProducerID: producer}
	add.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	c.repeat(t, "AddPartitionsToTxn", kafka(add, func(r *kmsg.AddPartitionsToTxnResponse) int16 {
		return r.Topics[0].Partitions[0].ErrorCode
	}), noError, noError)

	batch := kafkatest.Batch(kafkatest.Values("b")...)
	batch.Attributes = 1 << 4
	batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence = producer, 0, 0
	produce := kafkatest.Produce(topic, 0, kafkatest.Encode(batch))
	produce.TransactionID = &id
	c.repeat(t, "transactional Produce", kafka(produce, func(r *kmsg.ProduceResponse) int16 {
		return r.Topics[0].Partitions[0].ErrorCode
	}), noError, noError)

	end := &kmsg.EndTxnRequest{TransactionalID: id, ProducerID: producer, Commit: true}
	c.repeat(t, "EndTxn", kafka(end, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode }), noError, noError)
}
