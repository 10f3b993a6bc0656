package group

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/topicname"
	"waggle/broker"
)

func consumerSamples() (subscription, assignment []byte) {
	metadata := kmsg.ConsumerMemberMetadata{Version: 3, Topics: []string{"a", "no\x00", "b"}, UserData: []byte("x")}
	assigned := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{
		{Topic: "a", Partitions: []int32{0, -1, 5000, 2}},
		{Topic: "no\xff", Partitions: []int32{0}},
	}}
	return metadata.AppendTo(nil), assigned.AppendTo(nil)
}

func checkConsumerBytes(t *testing.T, data []byte) {
	for _, topic := range subscribedTopics(data) {
		require.True(t, topicname.Valid(topic))
	}

	ownsPartitions(data)

	assigned := map[string][]int32{}
	addAssigned(assigned, data)
	for topic, numbers := range assigned {
		require.True(t, topicname.Valid(topic))
		require.LessOrEqual(t, len(numbers), len(data)/4)
		for _, number := range numbers {
			require.True(t, number >= 0 && number < broker.MaxTopicPartitions)
		}
	}
}

func TestConsumerBytesYieldOnlyPossiblePartitions(t *testing.T) {
	t.Parallel()
	subscription, assignment := consumerSamples()
	require.Equal(t, []string{"a", "b"}, subscribedTopics(subscription))
	require.False(t, ownsPartitions(subscription))
	assigned := map[string][]int32{}
	addAssigned(assigned, assignment)
	require.Equal(t, map[string][]int32{"a": {0, 2}}, assigned)

	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		subscription, assignment := consumerSamples()
		for _, data := range [][]byte{subscription, assignment} {
			data[random.IntN(len(data))] = byte(random.Uint32())
			checkConsumerBytes(t, data[:random.IntN(len(data)+1)])
		}
	}
}

func FuzzConsumerBytes(f *testing.F) {
	subscription, assignment := consumerSamples()
	f.Add(subscription)
	f.Add(assignment)
	f.Fuzz(checkConsumerBytes)
}
