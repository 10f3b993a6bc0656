package kafka_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/internal/frontend/kafka/kafkatest"
)

func TestMetadataCreatesTopics(t *testing.T) {
	t.Parallel()
	conn := kafkatest.Dial(t, kafkatest.New(t, 1).Brokers[0].Address)

	request := &kmsg.MetadataRequest{Version: 1, Topics: []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("a")}}}
	require.Len(t, kafkatest.Do[*kmsg.MetadataResponse](conn, request).Topics[0].Partitions, 16)

	topic := kmsg.CreateTopicsRequestTopic{Topic: "b", NumPartitions: 3, ReplicationFactor: 3}
	create := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
	require.Zero(t, kafkatest.Do[*kmsg.CreateTopicsResponse](conn, create).Topics[0].ErrorCode)

	all := kafkatest.Do[*kmsg.MetadataResponse](conn, &kmsg.MetadataRequest{Version: 12})
	require.Len(t, all.Topics[1].Partitions, 3)
}
