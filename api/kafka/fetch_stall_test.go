package kafka_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka"
	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
)

func TestStalledConsumersDoNotKeepOthersFromFetching(t *testing.T) {
	longtest.Require(t)
	p := producersOn(t, kafkatest.New(t, 1, func(config *kafka.Config) { config.Limits.Transfer = time.Hour }))
	p.expect("0", p.conns[0], unsequenced(strings.Repeat("x", 8<<20-1000)))
	request := kmsg.NewPtrFetchRequest()
	request.Version = 12
	request.Topics = []kmsg.FetchRequestTopic{{
		Topic:      "t",
		Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: 8 << 20}},
	}}

	for range 36 {
		stalled := kafkatest.Dial(t, p.cluster.Brokers[0].Address)
		stalled.Send(request)
		stalled.Send(request) // the first response might fit into the socket's buffers
	}
	testkit.Eventually(t, "fetches wait for memory", p.broker().FetchMemoryScarce)

	answer := kafkatest.Do[*kmsg.FetchResponse](p.conns[0], request).Topics[0].Partitions[0]
	require.Zero(t, answer.ErrorCode)
	require.NotEmpty(t, answer.RecordBatches)
}
