package kafka_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/broker"
)

func TestAClientCreatesATopicAndReadsPushesWithoutAPartition(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.New(t, 2)
	client := cluster.Client(t, kgo.ConsumeTopics("orders"))

	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "orders", NumPartitions: -1, ReplicationFactor: -1}}
	_, err := create.RequestWith(t.Context(), client) // the consumer may have created it already
	require.NoError(t, err)

	item := broker.PushItem{Queue: "orders", Partition: broker.DefaultPartition, Payload: []byte("1")}
	pushed := cluster.Brokers[1].Env.Broker.Push(t.Context(), broker.DefaultTenant, "", []broker.PushItem{item})
	require.Equal(t, broker.Queued, pushed[0].Status)

	fetches := client.PollFetches(t.Context())
	require.NoError(t, fetches.Err())
	require.Equal(t, "1", string(fetches.Records()[0].Value))
	require.Zero(t, fetches.Records()[0].Partition)

	remove := kmsg.NewPtrDeleteTopicsRequest()
	remove.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: kmsg.StringPtr("orders")}}
	removed, err := remove.RequestWith(t.Context(), client)
	require.NoError(t, err)
	require.Zero(t, removed.Topics[0].ErrorCode)
}
