package kafka

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
	"waggle/internal/testkit/featuretest"
)

// setOnTopic returns the settings that Terraform compares with its declaration.
func (c topicClient) setOnTopic(name string) map[string]string {
	set := map[string]string{}
	for _, config := range c.describe(topicDescribing(1, kmsg.ConfigResourceTypeTopic, name)).Configs {
		if config.Source != kmsg.ConfigSourceDefaultConfig {
			set[config.Name] = *config.Value
		}
	}
	return set
}

// requireReplicas checks the tenant's only topic, by name and in the list of all topics.
func (c topicClient) requireReplicas(name string, count int) {
	c.t.Helper()
	topic := c.metadata(name)
	require.Equal(c.t, topic, topicDo[*kmsg.MetadataResponse](c, metadataFor(12, false)).Topics[0])
	require.NotEmpty(c.t, topic.Partitions)
	for _, partition := range topic.Partitions {
		require.Len(c.t, partition.Replicas, count)
		require.Equal(c.t, partition.Leader, partition.Replicas[0])
		require.Equal(c.t, topicsDistinct(partition.Replicas), partition.ISR)
	}
}

// reassign takes the replicas of each partition.
func (c topicClient) reassign(name string, replicas ...[]int32) int16 {
	topic := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: name}
	for i, ids := range replicas {
		partition := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: int32(i), Replicas: ids}
		topic.Partitions = append(topic.Partitions, partition)
	}
	request := &kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{topic}}
	return topicDo[*kmsg.AlterPartitionAssignmentsResponse](c, request).Topics[0].Partitions[0].ErrorCode
}

func TestATopicReadsBackAsDeclared(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)

	t.Run("its settings are set on the topic, also those with default values", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		declared := map[string]string{
			"segment.ms": "600000", "min.insync.replicas": "2", "cleanup.policy": "delete", "retention.ms": "-1",
			"compression.type": "lz4", "max.message.bytes": "1048588", "local.retention.ms": "-2",
			"message.downconversion.enable": "true",
		}
		var settings []string
		for name, value := range declared {
			settings = append(settings, name, value)
		}
		c.mustCreate("invoices", 1, settings...)
		require.Equal(t, declared, c.setOnTopic("invoices"))

		requireTopicCode(t, nil, c.grow(topicGrowing(3, "invoices", 2)))
		c.configure("invoices", map[string]any{"retentionEnabled": true, "retentionSeconds": 5})
		declared["retention.ms"] = "5000"
		require.Equal(t, declared, c.setOnTopic("invoices"), "a change over HTTP shows, and keeps the rest")
		c.requireReplicas("invoices", 3)

		resource := kmsg.AlterConfigsRequestResource{ResourceName: "invoices"}
		resource.ResourceType = kmsg.ConfigResourceTypeTopic
		resource.Configs = []kmsg.AlterConfigsRequestResourceConfig{{Name: "compression.type", Value: new("zstd")}}
		c.send(t.Context(), &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{resource}})
		require.Equal(t, map[string]string{"compression.type": "zstd"}, c.setOnTopic("invoices"))
	})

	t.Run("its replication factor does not depend on the live brokers", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		require.EqualValues(t, 3, c.create(topicToCreate("a", 8)).ReplicationFactor)

		var live []Broker
		c.server.config.Peers = func() []Broker { return live }
		for port := range maxReplicas + 2 {
			c.requireReplicas("a", 3)
			live = append(live, NewBroker("a", port))
		}
	})

	t.Run("a factor above the limit is lowered", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		created := c.create(kmsg.CreateTopicsRequestTopic{Topic: "a", NumPartitions: 1, ReplicationFactor: 32767})
		requireTopicCode(t, nil, created.ErrorCode)
		require.EqualValues(t, maxReplicas, created.ReplicationFactor)
		c.requireReplicas("a", maxReplicas)
	})

	t.Run("a new topic may be assigned to any replicas", func(t *testing.T) {
		for factor, first := range map[int][]int32{1: {}, 2: {1, 1}, maxReplicas: make([]int32, maxReplicas+1)} {
			c := newTopicClient(t, plane.Env)
			topic := kmsg.CreateTopicsRequestTopic{Topic: "a", NumPartitions: -1, ReplicationFactor: -1}
			topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{
				{Partition: 0, Replicas: first}, {Partition: 1, Replicas: []int32{1}},
			}
			requireTopicCode(t, nil, c.create(topic).ErrorCode)
			c.requireReplicas("a", factor)
		}
	})

	t.Run("a reassignment of all partitions changes the factor", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		c.configure("a", map[string]any{"keyPartitions": 2})
		other := c
		other.sender.tenant = uuid.New()

		two := []int32{1, 2}
		tooMany := append(replicaLists([]Broker{{}})[0], 1)
		for _, refused := range [][][]int32{{two}, {two, {1}}, {two, {1, 1}}, {{}, {}}, {tooMany, tooMany}} {
			requireTopicCode(t, kerr.InvalidReplicaAssignment, c.reassign("a", refused...))
		}
		requireTopicCode(t, kerr.NoReassignmentInProgress, c.reassign("a", nil))
		requireTopicCode(t, kerr.UnknownTopicOrPartition, c.reassign("a", two, two, two))
		requireTopicCode(t, kerr.UnknownTopicOrPartition, other.reassign("a", two, two))
		requireTopicCode(t, kerr.TopicAuthorizationFailed, c.as(auth.RoleReadOnly).reassign("a", two, two))
		c.requireReplicas("a", 1)

		requireTopicCode(t, nil, c.reassign("a", two, two))
		c.requireReplicas("a", 2)
		listed := topicDo[*kmsg.ListPartitionReassignmentsResponse](c, &kmsg.ListPartitionReassignmentsRequest{})
		requireTopicCode(t, nil, listed.ErrorCode)
		require.Empty(t, listed.Topics)
	})

	t.Run("DescribeCluster agrees with Metadata", func(t *testing.T) {
		c := newTopicClient(t, plane.Env)
		metadata := topicDo[*kmsg.MetadataResponse](c, metadataFor(12, false))
		for version := range int16(3) {
			request := &kmsg.DescribeClusterRequest{Version: version, EndpointType: brokerEndpoints}
			cluster := topicDo[*kmsg.DescribeClusterResponse](c, request)
			require.Equal(t, *metadata.ClusterID, cluster.ClusterID)
			require.Equal(t, metadata.ControllerID, cluster.ControllerID)
			require.Len(t, cluster.Brokers, 3)
		}

		acls := topicDo[*kmsg.DescribeACLsResponse](c, &kmsg.DescribeACLsRequest{})
		requireTopicCode(t, kerr.SecurityDisabled, acls.ErrorCode)
	})
}

func TestDescribedSettingsAreBounded(t *testing.T) {
	t.Parallel()
	c := newTopicClient(t, featuretest.New(t).Env)
	const setting = "leader.replication.throttled.replicas"
	c.mustCreate("a", 1, setting, "0:"+strings.Repeat("1", 4000))

	request := topicDescribing(1, kmsg.ConfigResourceTypeTopic, "a")
	request.Resources[0].ConfigNames = []string{setting}
	request.Resources = slices.Repeat(request.Resources, 4500)
	resources := topicDo[*kmsg.DescribeConfigsResponse](c, request).Resources

	require.Len(t, resources[4000].Configs, 1)
	requireTopicCode(t, kerr.InvalidRequest, resources[4499].ErrorCode)
	require.Empty(t, resources[4499].Configs)
}
