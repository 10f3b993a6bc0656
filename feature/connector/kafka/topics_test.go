package kafka

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/feature/connector"
	"waggle/feature/connector/address"
)

func (s *testServer) templateSender() *sender {
	template, err := address.Parse(address.KafkaTopic, "{{ topic }}")
	require.NoError(s.t, err)

	opened, err := Driver.Open(&connector.Destination{Connection: s.connection, Template: template})
	require.NoError(s.t, err)
	s.t.Cleanup(opened.Close)
	return opened.(*sender)
}

// metadataTopics returns the topics in the metadata request that the producer makes for a new topic.
func (s *testServer) metadataTopics(sender *sender) []string {
	require.NoError(s.t, s.CreateTopic("probe", 1, nil))

	var longest atomic.Pointer[[]string]
	longest.Store(new([]string))
	s.ControlKey(kmsg.Metadata.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		var names []string
		for _, topic := range request.(*kmsg.MetadataRequest).Topics {
			names = append(names, *topic.Topic)
		}
		if slices.Contains(names, "probe") && len(names) > len(*longest.Load()) {
			longest.Store(&names)
		}
		return nil, nil, false
	})

	require.NoError(s.t, sender.Send(s.t.Context(), connector.Message{Address: "probe"}))
	return *longest.Load()
}

func TestEachTopicOfATemplateHasItsOwnSizeLimit(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	require.NoError(t, server.CreateTopic("small", 1, map[string]string{"max.message.bytes": "1000"}))
	sender := server.templateSender()
	body := incompressible(2000)

	err := sender.Send(t.Context(), connector.Message{Address: "small", Body: body})
	require.True(t, isPermanent(err), err)
	require.ErrorContains(t, err, `"small"`)

	require.NoError(t, sender.Send(t.Context(), connector.Message{Address: "t", Body: body}))
	require.Equal(t, body, server.read("t", 1)[0].Value)
}

func TestMissingTopicsNeverReachTheProducer(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	sender := server.templateSender()

	for i := range 50 {
		topic := fmt.Sprint("missing", i)
		err := sender.topics.use(t.Context(), topic, func() error { return errors.New("produced") })
		require.ErrorContains(t, err, topic+`" does not exist`)
	}
	sender.topics.purging.Wait()
	require.Empty(t, sender.topics.topics)

	m := connector.Message{Address: "late"}
	err := sender.Send(t.Context(), m)
	require.ErrorIs(t, err, kerr.UnknownTopicOrPartition)
	require.False(t, isPermanent(err))

	require.NoError(t, server.CreateTopic("late", 1, nil))
	require.NoError(t, sender.Send(t.Context(), m))
}

func TestTheProducerKeepsABoundedNumberOfTopics(t *testing.T) {
	t.Parallel()
	const topics, rounds = 12, 3
	var names []string
	for i := range topics {
		names = append(names, fmt.Sprint("t", i))
	}
	server := newServer(t, kfake.SeedTopics(1, names...))
	sender := server.templateSender()
	sender.topics.limit = 4

	errs := make([]error, 3)
	var sending sync.WaitGroup
	for worker := range errs {
		sending.Go(func() {
			for i := range topics * rounds {
				m := connector.Message{Address: names[(i+worker*5)%topics]}
				errs[worker] = errors.Join(errs[worker], sender.Send(t.Context(), m))
			}
		})
	}
	sending.Wait()

	require.NoError(t, errors.Join(errs...), "no purge fails a running send")
	for _, name := range names {
		require.EqualValues(t, rounds*len(errs), server.PartitionInfo(name, 0).HighWatermark)
	}
	sender.topics.purging.Wait()
	require.LessOrEqual(t, len(server.metadataTopics(sender)), sender.topics.limit+1)
}

func TestATopicThatIsCreatedAgainIsUsedAgain(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	sender := server.templateSender()
	m := connector.Message{Address: "t"}
	require.NoError(t, sender.Send(t.Context(), m))

	request := kmsg.NewPtrDeleteTopicsRequest()
	request.TopicNames = []string{"t"}
	request.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: new("t")}}
	_, err := request.RequestWith(t.Context(), server.client())
	require.NoError(t, err)
	require.NoError(t, server.CreateTopic("t", 1, nil))

	require.Eventually(t, func() bool { return sender.Send(t.Context(), m) == nil }, testTimeout, time.Millisecond)
	require.EqualValues(t, 1, server.PartitionInfo("t", 0).HighWatermark)
}
