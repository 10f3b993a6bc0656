package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/group"
	"waggle/api/kafka/group/assign"
	"waggle/api/kafka/group/state"
)

func (h *groupHandlers) consumerHeartbeat(ctx context.Context, c *call, request *kmsg.ConsumerGroupHeartbeatRequest,
) kmsg.Response {
	var reply state.Reply
	ctx, key, err := c.useGroup(ctx, request.Group, consumeGroup)
	if err == nil {
		err = h.checkHeartbeat(request)
	}
	if err == nil {
		reply, err = h.coordinator.Beat(ctx, key, groupBeatOf(c, request))
	}

	response := request.ResponseKind().(*kmsg.ConsumerGroupHeartbeatResponse)
	if err != nil {
		response.ErrorCode = h.code(err)
		response.ErrorMessage = groupMessage(err)
		return response
	}

	response.MemberID = &reply.MemberID
	response.MemberEpoch = reply.Epoch
	if reply.Epoch > 0 {
		response.HeartbeatIntervalMillis = int32(state.HeartbeatInterval.Milliseconds())
	}
	if reply.Assignment != nil {
		response.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
	}
	for _, share := range reply.Assignment.Shares() {
		topic := kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: share.ID, Partitions: share.Numbers}
		response.Assignment.Topics = append(response.Assignment.Topics, topic)
	}
	return response
}

func (h *groupHandlers) checkHeartbeat(request *kmsg.ConsumerGroupHeartbeatRequest) error {
	isEmpty := func(text *string) bool { return text != nil && *text == "" }
	owned := 0
	for _, topic := range request.Topics {
		owned += len(topic.Partitions)
	}

	switch {
	case owned > state.MaxPartitions:
		return state.Refuse(kerr.InvalidRequest, "a member owns at most %d partitions", state.MaxPartitions)
	case isEmpty(request.InstanceID) || isEmpty(request.RackID):
		return state.Refuse(kerr.InvalidRequest, "the instance ID and the rack may be null, but not empty")
	}
	return nil
}

// groupMessage returns the text of a refusal. That of any other error is not for clients.
func groupMessage(err error) *string {
	if _, refused := errors.AsType[*kerr.Error](err); !refused {
		return nil
	}
	return new(err.Error())
}

func groupBeatOf(c *call, request *kmsg.ConsumerGroupHeartbeatRequest) *state.Beat {
	beat := &state.Beat{
		Identity:  groupIdentity(request.MemberID, request.InstanceID),
		Epoch:     request.MemberEpoch,
		ClientID:  c.clientID,
		Host:      c.host,
		Rebalance: time.Duration(request.RebalanceTimeoutMillis) * time.Millisecond,
		Names:     request.SubscribedTopicNames,
		Regex:     request.SubscribedTopicRegex,
		Assignor:  request.ServerAssignor,
		Rack:      request.RackID,
	}
	if request.Version == 0 && beat.Epoch == state.JoinEpoch && beat.MemberID == "" {
		beat.MemberID = uuid.NewString() // later versions leave that to the client
	}

	if request.Topics != nil {
		shares := make([]assign.Share, len(request.Topics))
		for i, topic := range request.Topics {
			shares[i] = assign.Share{Topic: assign.Topic{ID: topic.TopicID}, Numbers: topic.Partitions}
		}
		beat.Owned = assign.SetOf(shares...)
	}
	return beat
}

func (h *groupHandlers) describeConsumers(ctx context.Context, c *call, request *kmsg.ConsumerGroupDescribeRequest,
) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, group.Timeout)
	defer cancel()
	room := group.MaxResponseBytes

	response := request.ResponseKind().(*kmsg.ConsumerGroupDescribeResponse)
	for _, name := range request.Groups {
		var found *state.Group
		ctx, key, err := c.useGroup(ctx, name, inspectGroup)
		if err == nil && room < 0 {
			err = state.Refuse(kerr.PolicyViolation, "the response is too large; describe fewer groups at once")
		}
		if err == nil {
			found, err = h.coordinator.DescribeConsumers(ctx, key)
		}

		entry := kmsg.NewConsumerGroupDescribeResponseGroup()
		entry.Group = name
		entry.ErrorCode = h.code(err)
		entry.ErrorMessage = groupMessage(err)
		if err == nil {
			room -= groupDescribeConsumers(&entry, found)
		}
		if err == nil && request.IncludeAuthorizedOperations && c.may(inspectGroup.level) {
			entry.AuthorizedOperations = groupOperations(c)
		}
		response.Groups = append(response.Groups, entry)
	}
	return response
}

// groupDescribeConsumers fills in an entry, and returns the size of its members.
func groupDescribeConsumers(entry *kmsg.ConsumerGroupDescribeResponseGroup, g *state.Group) (size int) {
	const consumerMember = 1
	entry.State = string(g.Phase)
	entry.Epoch = g.Generation
	entry.AssignmentEpoch = g.Generation
	entry.AssignorName = g.Protocol

	for _, m := range g.Members {
		member := kmsg.NewConsumerGroupDescribeResponseGroupMember()
		member.MemberID = m.ID
		member.InstanceID = groupNullable(m.InstanceID)
		member.RackID = groupNullable(m.Consumer.Rack)
		member.MemberEpoch = m.Consumer.Epoch
		member.ClientID = m.ClientID
		member.ClientHost = "/" + m.Host // as Java prints an address
		member.SubscribedTopics = m.Consumer.Names
		member.SubscribedTopicRegex = new(m.Consumer.Regex)
		member.Assignment = groupAssignment(m.Consumer.Held())
		member.TargetAssignment = groupAssignment(m.Consumer.Target)
		member.MemberType = consumerMember
		entry.Members = append(entry.Members, member)
		size += groupEntryBytes + len(m.ID) + len(m.InstanceID) + len(m.ClientID) + len(m.Digest)
	}
	return size
}

func groupAssignment(partitions assign.Set) (assignment kmsg.Assignment) {
	for _, share := range partitions.Shares() {
		topic := kmsg.AssignmentTopicPartition{TopicID: share.ID, Topic: share.Name, Partitions: share.Numbers}
		assignment.TopicPartitions = append(assignment.TopicPartitions, topic)
	}
	return assignment
}
