package kafka_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka"
	"waggle/api/kafka/kafkatest"
)

func TestMetadataListsAStoppedBrokerWithoutARole(t *testing.T) {
	t.Parallel()
	stopped := kafka.NewBroker("stopped.invalid", 9092)
	b := kafkatest.New(t, 1, func(config *kafka.Config) {
		config.Listed = func() []kafka.Broker { return []kafka.Broker{stopped, config.Self} }
	}).Brokers[0]

	request := &kmsg.MetadataRequest{Version: 1, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}
	response := kafkatest.Do[*kmsg.MetadataResponse](kafkatest.Dial(t, b.Address), request)
	require.Len(t, response.Brokers, 2)
	require.Equal(t, stopped.ID, response.Brokers[1].NodeID)
	require.NotEqual(t, stopped.ID, response.ControllerID)
	require.NotEmpty(t, response.Topics[0].Partitions)
	for _, partition := range response.Topics[0].Partitions {
		require.Equal(t, []int32{response.ControllerID}, partition.Replicas)
	}
}
