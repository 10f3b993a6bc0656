package kafka_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka"
	"waggle/api/kafka/kafkatest"
	"waggle/internal/lib/fairshare"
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

func TestMetadataWaitsOutsideTheGateUntilTheIDsAreAgreed(t *testing.T) {
	t.Parallel()
	var reads atomic.Int32
	gate := fairshare.NewGate()
	running := make(chan int, 1)

	// The IDs are in dispute until their second read.
	b := kafkatest.New(t, 1, func(config *kafka.Config) {
		config.Gate = gate
		config.Peers = func() []kafka.Broker {
			if reads.Add(1) == 1 {
				running <- gate.Stats().Open
			}
			return []kafka.Broker{{ID: reads.Load()}}
		}
		config.AgreedAt = func() time.Time {
			if reads.Load() < 2 {
				return time.Now().Add(time.Second)
			}
			return time.Time{}
		}
	}).Brokers[0]

	response := kafkatest.Do[*kmsg.MetadataResponse](kafkatest.Dial(t, b.Address), &kmsg.MetadataRequest{Version: 1})
	require.EqualValues(t, 2, response.ControllerID)
	require.Zero(t, <-running)
}
