package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
	"waggle/broker"
)

// PostgreSQL does the replication, so a replication factor is only stored and reported. It must not depend on the live
// brokers: Terraform replaces a topic, and loses its records, if the factor differs and cannot be changed.

const (
	// maxReplicas bounds the replication factor, which multiplies the size of a Metadata response.
	maxReplicas = 16
	// firstPlaceholderID is above the ID of every broker.
	firstPlaceholderID = 1 << 30
)

var errReassignment = refuseTopic(kerr.InvalidReplicaAssignment,
	"only the replication factor can change: give every partition of the topic the same number of replicas")

// replicaLists returns maxReplicas distinct node IDs for each leader: itself, the other brokers and then placeholders.
func replicaLists(brokers []Broker) map[int32][]int32 {
	lists := make(map[int32][]int32, len(brokers))
	for position, leader := range brokers {
		ids := make([]int32, maxReplicas)
		for i := range ids {
			ids[i] = firstPlaceholderID + int32(i)
			if i < len(brokers) {
				ids[i] = brokers[(position+i)%len(brokers)].ID
			}
		}
		lists[leader.ID] = ids
	}
	return lists
}

// checkReplicas requires that a partition is assigned to count distinct nodes.
func checkReplicas(ids []int32, count int) error {
	if count < 1 || count > maxReplicas || len(ids) != count || len(topicsDistinct(ids)) != count {
		return refuseTopic(kerr.InvalidReplicaAssignment,
			"give every partition the same number of distinct replicas, from 1 to %d", maxReplicas)
	}
	return nil
}

// topicReplicaCount returns the replication factor of a new topic. Release 0.4.0 accepted every positive factor and
// any lists of replicas, so those are brought into range instead of being refused.
func topicReplicaCount(topic kmsg.CreateTopicsRequestTopic) (int, error) {
	count := int(topic.ReplicationFactor)
	if count != -1 && count < 1 {
		return 0, refuseTopic(kerr.InvalidReplicationFactor, "the replication factor must be positive, or -1")
	}

	if len(topic.ReplicaAssignment) > 0 {
		count = len(topic.ReplicaAssignment[0].Replicas)
	}
	return min(max(count, 1), maxReplicas), nil
}

// reassign serves AlterPartitionReassignments, with which tools change a replication factor.
func (s *Server) reassign(ctx context.Context, c *call, request *kmsg.AlterPartitionAssignmentsRequest) kmsg.Response {
	ctx, cancel := topicContext(ctx, request.TimeoutMillis)
	defer cancel()

	response := request.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	name := func(topic kmsg.AlterPartitionAssignmentsRequestTopic) string { return topic.Topic }
	for _, entry := range topicEntries(request.Topics, name) {
		err := entry.refusal
		if err == nil {
			change := func(current broker.Options) (map[string]any, error) {
				return replicaChange(entry.request.Partitions, current.KeyPartitions)
			}
			err = s.alterTopic(ctx, c, entry.request.Topic, false, change)
		}

		result := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
		result.ErrorCode, result.ErrorMessage = s.topicOutcome(err)
		topic := kmsg.AlterPartitionAssignmentsResponseTopic{Topic: entry.request.Topic}
		for _, partition := range entry.request.Partitions {
			result.Partition = partition.Partition
			topic.Partitions = append(topic.Partitions, result)
		}
		response.Topics = append(response.Topics, topic)
	}
	return response
}

// replicaChange returns the options that give a topic the replication factor of an assignment.
func replicaChange(assignment []kmsg.AlterPartitionAssignmentsRequestTopicPartition, partitions int,
) (map[string]any, error) {
	assigned := make([]bool, partitions)
	for _, partition := range assignment {
		if partition.Partition < 0 || int(partition.Partition) >= partitions {
			return nil, refuseTopic(kerr.UnknownTopicOrPartition, "the topic has %d partitions", partitions)
		}
		if partition.Replicas == nil {
			return nil, refuseTopic(kerr.NoReassignmentInProgress, "a reassignment completes at once")
		}
		if err := checkReplicas(partition.Replicas, len(assignment[0].Replicas)); err != nil {
			return nil, err
		}
		assigned[partition.Partition] = true
	}

	if slices.Contains(assigned, false) {
		return nil, errReassignment
	}
	return map[string]any{broker.TopicReplicasKey: len(assignment[0].Replicas)}, nil
}

// listReassignments lists none, because a reassignment completes at once.
func listReassignments(_ context.Context, c *call, request *kmsg.ListPartitionReassignmentsRequest) kmsg.Response {
	response := request.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
	if !c.mayTry(auth.ReadOnly) {
		response.ErrorCode = kerr.ClusterAuthorizationFailed.Code
	}
	return response
}
