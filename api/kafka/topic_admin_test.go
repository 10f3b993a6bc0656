package kafka

import (
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/broker"
	"waggle/internal/testkit/featuretest"
)

func TestCreateTopics(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)

	t.Run("every version creates a marked queue with its settings", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		for version := range int16(8) {
			name := "t" + strconv.Itoa(int(version))
			request := topicCreation(version, topicToCreate(name, 3, "retention.ms", "1500"))
			requireTopicCode(t, nil, topicDo[*kmsg.CreateTopicsResponse](c, request).Topics[0].ErrorCode)

			stored := c.stored(name)
			require.True(t, stored.Marked && stored.Options.RetentionEnabled)
			require.Equal(t, []int{3, 2}, []int{stored.Partitions, stored.Options.RetentionSeconds})
		}
		requireTopicCode(t, kerr.TopicAlreadyExists, c.create(topicToCreate("t0", 9)).ErrorCode)
		require.Equal(t, 3, c.stored("t0").Partitions)
	})

	t.Run("validation stores nothing", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		c.mustCreate("old", 1)
		request := topicCreation(7, topicToCreate("new", 4096), topicToCreate("old", 1))
		request.ValidateOnly = true

		topics := topicDo[*kmsg.CreateTopicsResponse](c, request).Topics
		require.EqualValues(t, 4096, topics[0].NumPartitions)
		require.Zero(t, topics[0].TopicID)
		requireTopicCode(t, kerr.TopicAlreadyExists, topics[1].ErrorCode)
		require.Equal(t, []string{"old"}, c.names(metadataFor(12, false)))
	})

	t.Run("bad topics are refused one by one", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		assigned := func(name string, count int32, partitions ...int32) kmsg.CreateTopicsRequestTopic {
			topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: count, ReplicationFactor: -1}
			for _, partition := range partitions {
				assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: partition, Replicas: []int32{1}}
				topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
			}
			return topic
		}
		tests := []struct {
			topic kmsg.CreateTopicsRequestTopic
			want  error
		}{
			{topicToCreate("twice", 1), kerr.InvalidRequest},
			{topicToCreate("a b", 1), kerr.InvalidTopicException},
			{topicToCreate("none", 0), kerr.InvalidPartitions},
			{topicToCreate("many", 4097), kerr.InvalidPartitions},
			{topicToCreate("setting", 1, "colour", "blue"), kerr.InvalidConfig},
			{kmsg.CreateTopicsRequestTopic{Topic: "replicas", NumPartitions: 1}, kerr.InvalidReplicationFactor},
			{assigned("both", 1, 0), kerr.InvalidRequest},
			{assigned("gap", -1, 0, 2), kerr.InvalidReplicaAssignment},
			{assigned("same", -1, 0, 0), kerr.InvalidReplicaAssignment},
			{assigned("assigned", -1, 1, 0), nil},
		}
		request := topicCreation(7, tests[0].topic)
		for _, test := range tests {
			request.Topics = append(request.Topics, test.topic)
		}

		topics := topicDo[*kmsg.CreateTopicsResponse](c, request).Topics
		require.Len(t, topics, len(tests))
		for i, test := range tests {
			requireTopicCode(t, test.want, topics[i].ErrorCode)
			require.Equal(t, test.want != nil, topics[i].ErrorMessage != nil)
		}
		require.Equal(t, []string{"assigned"}, c.names(metadataFor(12, false)))
		require.Equal(t, 2, c.stored("assigned").Partitions)
	})

	t.Run("an oversized request creates nothing", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		request := topicCreation(7, slices.Repeat([]kmsg.CreateTopicsRequestTopic{topicToCreate("a", 1)}, 10_000)...)
		request.Topics = append(request.Topics, topicToCreate("b", 1))
		requireTopicCode(t, kerr.InvalidRequest, topicDo[*kmsg.CreateTopicsResponse](c, request).Topics[1].ErrorCode)
	})

	t.Run("one of several racing creations wins", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		for round := range 5 {
			name := "race" + strconv.Itoa(round)
			codes := make([]int16, 8)
			var racing sync.WaitGroup
			for i := range codes {
				racing.Go(func() { codes[i] = c.create(topicToCreate(name, int32(i+1))).ErrorCode })
			}
			racing.Wait()

			want := slices.Repeat([]int16{kerr.TopicAlreadyExists.Code}, len(codes))
			want[c.stored(name).Partitions-1] = 0
			require.Equal(t, want, codes)
		}
	})

	t.Run("the operator's defaults and quota apply", func(t *testing.T) {
		defaults, err := broker.ParseQueueDefaults(
			`{"keyPartitions":4,"retryLimit":9,"retentionEnabled":true,"retentionSeconds":60,"defaultPartition":"x"}`,
		)
		require.NoError(t, err)
		c := newTopicClient(t, topicPlane(t, plane, func(config *broker.Config) {
			config.QueueDefaults, config.Limits.Queues = defaults, 2
		}))

		c.mustCreate("plain", -1)
		options := c.stored("plain").Options
		require.Equal(t, []int{4, 9, 60}, []int{options.KeyPartitions, options.RetryLimit, options.RetentionSeconds})
		require.Equal(t, "0", options.DefaultPartition)
		c.mustCreate("table", -1, "cleanup.policy", "compact")
		require.False(t, c.stored("table").Options.RetentionEnabled, "a compacted topic keeps its keys")

		requireTopicCode(t, kerr.PolicyViolation, c.create(topicToCreate("third", 1)).ErrorCode)
		requireTopicCode(t, kerr.TopicAlreadyExists, c.create(topicToCreate("plain", 1)).ErrorCode)
		created := topicDo[*kmsg.MetadataResponse](c, metadataFor(12, true, "third"))
		requireTopicCode(t, kerr.PolicyViolation, created.Topics[0].ErrorCode)
	})
}

func TestChangingTopics(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)

	t.Run("topics are deleted by name or by ID", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		first := c.mustCreate("a", 1)
		outdated := c.stored("a").TopicSummary
		requireTopicCode(t, nil, c.delete("a"))
		requireTopicCode(t, kerr.UnknownTopicOrPartition, c.delete("a"))

		second := c.mustCreate("a", 1)
		requireTopicCode(t, kerr.UnknownTopicID, c.deleteByID(first).ErrorCode)
		requireTopicCode(t, kerr.InvalidRequest, c.deleteByID([16]byte{}).ErrorCode)
		deleted, err := plane.Env.Broker.DeleteTopic(t.Context(), c.sender.tenant, outdated)
		require.NoError(t, err)
		require.False(t, deleted, "the newer queue of that name stays")

		require.Equal(t, "a", *c.deleteByID(second).Topic)
		require.Empty(t, c.names(metadataFor(12, false)))
	})

	t.Run("partitions only grow", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		c.configure("a", map[string]any{"keyPartitions": 2})
		for _, count := range []int32{-1, 1, 2, 4097} {
			requireTopicCode(t, kerr.InvalidPartitions, c.grow(topicGrowing(3, "a", count)))
		}
		request := topicGrowing(3, "a", 4)
		request.ValidateOnly = true
		requireTopicCode(t, nil, c.grow(request))
		request.Topics[0].Assignment = make([]kmsg.CreatePartitionsRequestTopicAssignment, 1)
		requireTopicCode(t, kerr.InvalidReplicaAssignment, c.grow(request))
		require.False(t, c.stored("a").Marked)

		requireTopicCode(t, nil, c.grow(topicGrowing(0, "a", 3)))
		require.Len(t, c.metadata("a").Partitions, 3)
		require.True(t, c.stored("a").Marked)

		requireTopicCode(t, kerr.UnknownTopicOrPartition, c.grow(topicGrowing(0, "missing", 20)))
		require.Equal(t, []string{"a"}, c.names(metadataFor(12, false)))
	})

	t.Run("keyed messages of HTTP producers keep their partitions", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		c.mustCreate("a", 2)
		item := broker.PushItem{Queue: "a", ByKey: true, Payload: []byte("1")}
		item.Metadata = item.Metadata.WithKey([]byte("k"))
		pushed := plane.Env.Broker.Push(t.Context(), c.sender.tenant, "", []broker.PushItem{item})
		require.Equal(t, broker.Queued, pushed[0].Status)

		requireTopicCode(t, kerr.PolicyViolation, c.grow(topicGrowing(3, "a", 3)))
	})

	t.Run("settings change together or not at all", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		c.mustCreate("a", 1)
		before := c.stored("a")
		requireTopicCode(t, kerr.InvalidConfig, c.alter(topicAltering(1, "a", "retention.ms", "1", "colour", "blue")))
		request := topicAltering(1, "a", "retention.ms", "1")
		request.ValidateOnly = true
		requireTopicCode(t, nil, c.alter(request))
		request.Resources[0].ResourceType = kmsg.ConfigResourceTypeBroker
		requireTopicCode(t, kerr.InvalidRequest, c.alter(request))
		require.Equal(t, before, c.stored("a"))

		request = topicAltering(0, "a", "retention.ms", "9000", "cleanup.policy", "compact,delete")
		requireTopicCode(t, nil, c.alter(request))
		options := c.stored("a").Options
		require.True(t, options.Compaction && options.RetentionEnabled)
		require.Equal(t, 9, options.RetentionSeconds)
	})

	t.Run("settings are described in every version", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		c.mustCreate("a", 1, "retention.ms", "9000")
		for version := range int16(5) {
			names := []string{"retention.ms", "cleanup.policy", "x"}
			request := topicDescribing(version, kmsg.ConfigResourceTypeTopic, "a", names...)
			request.IncludeSynonyms = true
			configs := c.describe(request).Configs
			require.Len(t, configs, 2)
			require.Equal(t, []string{"delete", "9000"}, []string{*configs[0].Value, *configs[1].Value})

			if version == 0 {
				require.True(t, configs[0].IsDefault && !configs[1].IsDefault)
				continue
			}
			require.Equal(t, kmsg.ConfigSourceDefaultConfig, configs[0].Source)
			require.Equal(t, kmsg.ConfigSourceDynamicTopicConfig, configs[1].Source)
			require.Equal(t, "-1", *configs[1].ConfigSynonyms[1].Value)
		}

		described := c.describe(topicDescribing(4, kmsg.ConfigResourceTypeBroker, "7", "num.partitions"))
		require.Equal(t, "16", *described.Configs[0].Value)
		requireTopicCode(t, nil, c.describe(topicDescribing(4, kmsg.ConfigResourceTypeBroker, "")).ErrorCode)
		described = c.describe(topicDescribing(4, kmsg.ConfigResourceTypeBrokerLogger, "7"))
		requireTopicCode(t, kerr.InvalidRequest, described.ErrorCode)
	})
}
