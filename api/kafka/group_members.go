package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/group"
	"waggle/api/kafka/group/state"
)

func (h *groupHandlers) join(ctx context.Context, c *call, request *kmsg.JoinGroupRequest) kmsg.Response {
	var joined group.Joined
	ctx, key, err := c.useGroup(ctx, request.Group, consumeGroup)
	if err == nil {
		joined, err = h.coordinator.Join(ctx, key, groupJoinOf(c, request))
	}

	response := request.ResponseKind().(*kmsg.JoinGroupResponse)
	if err != nil {
		response.ErrorCode = h.code(err)
		response.Generation = -1
		response.MemberID = request.MemberID
		if errors.Is(err, kerr.MemberIDRequired) {
			response.MemberID = joined.MemberID
		}
		return response
	}

	response.Generation = joined.Generation
	response.ProtocolType = &joined.ProtocolType
	response.Protocol = &joined.Protocol
	response.LeaderID = joined.Leader
	response.SkipAssignment = joined.SkipAssignment
	response.MemberID = joined.MemberID
	for _, m := range joined.Members {
		member := kmsg.NewJoinGroupResponseMember()
		member.MemberID = m.ID
		member.InstanceID = groupNullable(m.InstanceID)
		member.ProtocolMetadata = m.Metadata
		response.Members = append(response.Members, member)
	}
	return response
}

func groupJoinOf(c *call, request *kmsg.JoinGroupRequest) state.Join {
	join := state.Join{
		Identity:          groupIdentity(request.MemberID, request.InstanceID),
		RequireID:         request.Version >= 4,
		CanSkipAssignment: request.Version >= 9,
		ClientID:          c.clientID,
		Host:              c.host,
		Session:           time.Duration(request.SessionTimeoutMillis) * time.Millisecond,
		Rebalance:         time.Duration(request.RebalanceTimeoutMillis) * time.Millisecond,
		ProtocolType:      request.ProtocolType,
	}
	for _, protocol := range request.Protocols {
		join.Protocols = append(join.Protocols, protocol.Name)
		join.Metadata = append(join.Metadata, protocol.Metadata)
	}
	return join
}

func (h *groupHandlers) sync(ctx context.Context, c *call, request *kmsg.SyncGroupRequest) kmsg.Response {
	sync := state.Sync{
		Identity:     groupIdentity(request.MemberID, request.InstanceID),
		Generation:   request.Generation,
		ProtocolType: groupText(request.ProtocolType),
		Protocol:     groupText(request.Protocol),
		Assignments:  map[string][]byte{},
	}
	for _, assignment := range request.GroupAssignment {
		sync.Assignments[assignment.MemberID] = assignment.MemberAssignment
	}

	var synced group.Synced
	ctx, key, err := c.useGroup(ctx, request.Group, consumeGroup)
	if err == nil {
		synced, err = h.coordinator.Sync(ctx, key, sync)
	}

	response := request.ResponseKind().(*kmsg.SyncGroupResponse)
	response.ErrorCode = h.code(err)
	response.ProtocolType = groupNullable(synced.ProtocolType)
	response.Protocol = groupNullable(synced.Protocol)
	response.MemberAssignment = synced.Assignment
	return response
}

func (h *groupHandlers) heartbeat(ctx context.Context, c *call, request *kmsg.HeartbeatRequest) kmsg.Response {
	ctx, key, err := c.useGroup(ctx, request.Group, consumeGroup)
	if err == nil {
		err = h.coordinator.Heartbeat(ctx, key, groupIdentity(request.MemberID, request.InstanceID), request.Generation)
	}

	response := request.ResponseKind().(*kmsg.HeartbeatResponse)
	response.ErrorCode = h.code(err)
	return response
}

func (h *groupHandlers) leave(ctx context.Context, c *call, request *kmsg.LeaveGroupRequest) kmsg.Response {
	single := request.Version < 3
	var leaving []state.Identity
	if single {
		leaving = append(leaving, state.Identity{MemberID: request.MemberID})
	}
	for _, member := range request.Members {
		leaving = append(leaving, groupIdentity(member.MemberID, member.InstanceID))
	}

	var refusals []error
	ctx, key, err := c.useGroup(ctx, request.Group, consumeGroup)
	if err == nil {
		refusals, err = h.coordinator.Leave(ctx, key, leaving)
	}
	if err == nil && single {
		err = refusals[0]
	}

	response := request.ResponseKind().(*kmsg.LeaveGroupResponse)
	response.ErrorCode = h.code(err)
	for i, refusal := range refusals {
		member := kmsg.NewLeaveGroupResponseMember()
		member.MemberID = leaving[i].MemberID
		member.InstanceID = groupNullable(leaving[i].InstanceID)
		member.ErrorCode = h.code(refusal)
		response.Members = append(response.Members, member)
	}
	return response
}
