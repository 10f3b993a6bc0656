package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"waggle/api/kafka/group"
	"waggle/api/kafka/group/state"
)

// The types of key that FindCoordinator knows.
const (
	groupKeyType       = 0
	transactionKeyType = 1
)

// groupHandlers translates between the group requests and the coordinator.
type groupHandlers struct {
	server      *Server
	coordinator *group.Coordinator
	// failures limits the log's lines during an outage.
	failures rate.Sometimes
}

// groupAPIs starts the coordinator, which runs until ctx ends.
func (s *Server) groupAPIs(ctx context.Context) []api {
	h := &groupHandlers{server: s, coordinator: group.New(s.env), failures: rate.Sometimes{Interval: time.Minute}}
	s.running.Go(func() { h.coordinator.Run(ctx) })

	return []api{
		handle(kmsg.FindCoordinator, 0, 4, h.findCoordinator),
		handle(kmsg.JoinGroup, 0, 9, h.join),
		handle(kmsg.SyncGroup, 0, 5, h.sync),
		handle(kmsg.Heartbeat, 0, 4, h.heartbeat),
		handle(kmsg.LeaveGroup, 0, 5, h.leave),
		handle(kmsg.ConsumerGroupHeartbeat, 0, 1, h.consumerHeartbeat),
		handle(kmsg.ConsumerGroupDescribe, 0, 1, h.describeConsumers),
		handle(kmsg.OffsetCommit, 0, 9, h.commit),
		handle(kmsg.TxnOffsetCommit, 0, 3, h.commitInTransaction),
		handle(kmsg.OffsetFetch, 0, 9, h.fetchOffsets),
		handle(kmsg.OffsetDelete, 0, 0, settled(s, h.deleteOffsets)),
		handle(kmsg.DescribeGroups, 0, 5, h.describe),
		handle(kmsg.ListGroups, 0, 5, h.list),
		handle(kmsg.DeleteGroups, 0, 2, settled(s, h.delete)),
	}
}

// code returns the error code for a result. Clients retry after a failure of the database.
func (h *groupHandlers) code(err error) int16 {
	if err == nil {
		return 0
	}
	if refusal, refused := errors.AsType[*kerr.Error](err); refused {
		return refusal.Code
	}

	if !errors.Is(err, context.Canceled) {
		h.failures.Do(func() {
			h.server.log.Warn("a request of a Kafka group failed", zap.String("code", "WG0921"), zap.Error(err))
		})
	}
	return kerr.CoordinatorNotAvailable.Code
}

func groupIdentity(memberID string, instanceID *string) state.Identity {
	return state.Identity{MemberID: memberID, InstanceID: groupText(instanceID)}
}

// groupText returns the empty string for null.
func groupText(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

// groupNullable returns null for the empty string.
func groupNullable(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

func (h *groupHandlers) findCoordinator(_ context.Context, c *call, request *kmsg.FindCoordinatorRequest,
) kmsg.Response {
	response := request.ResponseKind().(*kmsg.FindCoordinatorResponse)
	brokers := h.server.brokers()
	for _, key := range request.CoordinatorKeys {
		found := h.coordinatorOf(c, brokers, request.CoordinatorType, key)
		response.Coordinators = append(response.Coordinators, found)
	}

	if len(request.CoordinatorKeys) > 0 {
		return response
	}

	// Versions before 4 ask for one key.
	only := h.coordinatorOf(c, brokers, request.CoordinatorType, request.CoordinatorKey)
	response.ErrorCode = only.ErrorCode
	response.ErrorMessage = only.ErrorMessage
	response.NodeID = only.NodeID
	response.Host = only.Host
	response.Port = only.Port
	return response
}

func (h *groupHandlers) coordinatorOf(c *call, brokers []Broker, keyType int8, key string,
) kmsg.FindCoordinatorResponseCoordinator {
	found := kmsg.NewFindCoordinatorResponseCoordinator()
	found.Key = key
	found.NodeID = -1
	found.Port = -1

	switch {
	case keyType != groupKeyType && keyType != transactionKeyType:
		found.ErrorCode = kerr.InvalidRequest.Code
		found.ErrorMessage = new("waggle only coordinates consumer groups and transactions")
	case keyType == groupKeyType && !c.mayUseGroup(key, inspectGroup):
		found.ErrorCode = kerr.GroupAuthorizationFailed.Code
		found.ErrorMessage = new("consumer groups need the read-write role, or a grant consume:TOPIC@GROUP; " +
			"read-only or inspect:TOPIC is enough to describe them")
	default:
		coordinator := owner(brokers, key, -1)
		found.NodeID = coordinator.ID
		found.Host = coordinator.Host
		found.Port = coordinator.Port
	}
	return found
}
