package kafka_test

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
)

// librdkafka and kafkajs concatenate the lists of all brokers.
func TestEachGroupIsListedByOneBroker(t *testing.T) {
	p := newProducers(t, 3)
	var groups []string
	for i := range 12 {
		commit := kmsg.NewPtrOffsetCommitRequest()
		commit.Version = 8
		commit.Group = "group-" + strconv.Itoa(i)
		commit.Topics = []kmsg.OffsetCommitRequestTopic{{
			Topic:      "t",
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{kmsg.NewOffsetCommitRequestTopicPartition()},
		}}
		response := kafkatest.Do[*kmsg.OffsetCommitResponse](p.conns[0], commit)
		require.Zero(t, response.Topics[0].Partitions[0].ErrorCode)
		groups = append(groups, commit.Group)
	}

	var listed []string
	for _, conn := range p.conns {
		response := kafkatest.Do[*kmsg.ListGroupsResponse](conn, kmsg.NewPtrListGroupsRequest())
		require.Zero(t, response.ErrorCode)
		for _, group := range response.Groups {
			listed = append(listed, group.Group)
		}
	}
	require.ElementsMatch(t, groups, listed)
}
