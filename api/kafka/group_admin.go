package kafka

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
	"waggle/api/kafka/group"
	"waggle/api/kafka/group/state"
)

// The types of groups.
const classicGroup, consumerGroup = "classic", "consumer"

func (h *groupHandlers) describe(ctx context.Context, c *call, request *kmsg.DescribeGroupsRequest) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, group.Timeout)
	defer cancel()
	room := group.MaxResponseBytes

	response := request.ResponseKind().(*kmsg.DescribeGroupsResponse)
	for _, name := range request.Groups {
		var description group.Description
		ctx, key, err := c.useGroup(ctx, name, inspectGroup)
		if err == nil && room < 0 {
			err = kerr.PolicyViolation
		}
		if err == nil {
			description, err = h.coordinator.Describe(ctx, key)
		}

		entry := kmsg.NewDescribeGroupsResponseGroup()
		entry.Group = name
		entry.ErrorCode = h.code(err)
		if err == nil {
			room -= groupDescribe(&entry, description)
		}
		if err == nil && request.IncludeAuthorizedOperations && c.may(inspectGroup.level) {
			entry.AuthorizedOperations = groupOperations(c)
		}
		response.Groups = append(response.Groups, entry)
	}
	return response
}

// groupDescribe fills in an entry, and returns the size of its members.
func groupDescribe(entry *kmsg.DescribeGroupsResponseGroup, description group.Description) (size int) {
	entry.State = string(description.Phase)
	entry.ProtocolType = description.ProtocolType
	entry.Protocol = description.Protocol

	for _, m := range description.Members {
		member := kmsg.NewDescribeGroupsResponseGroupMember()
		member.MemberID = m.ID
		member.InstanceID = groupNullable(m.InstanceID)
		member.ClientID = m.ClientID
		member.ClientHost = "/" + m.Host // as Java prints an address
		member.ProtocolMetadata = m.Metadata
		member.MemberAssignment = m.Assignment
		entry.Members = append(entry.Members, member)
		size += groupEntryBytes + len(m.ID) + len(m.InstanceID) + len(m.ClientID) + len(m.Metadata) + len(m.Assignment)
	}
	return size
}

// groupOperations returns what the roles of a sender that may describe groups allow, as a bit per ACL operation.
func groupOperations(c *call) int32 {
	operations := int32(1 << kmsg.ACLOperationDescribe)
	if c.may(consumeGroup.level) {
		operations |= 1 << kmsg.ACLOperationRead
	}
	if c.may(auth.Admin) {
		operations |= 1 << kmsg.ACLOperationDelete
	}
	return operations
}

// list returns the groups that this broker coordinates. Clients ask every broker, and some keep duplicates.
func (h *groupHandlers) list(ctx context.Context, c *call, request *kmsg.ListGroupsRequest) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, group.Timeout)
	defer cancel()

	response := request.ResponseKind().(*kmsg.ListGroupsResponse)
	if !c.mayTry(inspectGroup.level) {
		response.ErrorCode = kerr.GroupAuthorizationFailed.Code
		return response
	}

	wantsType, wantsState := groupFilter(request.TypesFilter), groupFilter(request.StatesFilter)
	brokers := h.server.brokers()
	groups, err := h.coordinator.List(c.restrictGroups(ctx, inspectGroup), c.tenant)
	response.ErrorCode = h.code(err)
	for _, listed := range groups {
		kind := classicGroup
		if listed.Leader == state.ByBroker {
			kind = consumerGroup
		}
		coordinated := h.server.coordinates(brokers, listed.Name)
		if !coordinated || !wantsType(kind) || !wantsState(string(listed.Phase)) {
			continue
		}

		entry := kmsg.NewListGroupsResponseGroup()
		entry.Group = listed.Name
		entry.ProtocolType = listed.ProtocolType
		entry.GroupState = string(listed.Phase)
		entry.GroupType = kind
		response.Groups = append(response.Groups, entry)
	}
	return response
}

// groupFilter ignores case. An empty filter accepts everything.
func groupFilter(filter []string) (accepts func(string) bool) {
	wanted := map[string]bool{}
	for _, value := range filter {
		wanted[strings.ToLower(value)] = true
	}
	return func(value string) bool { return len(wanted) == 0 || wanted[strings.ToLower(value)] }
}

func (h *groupHandlers) delete(ctx context.Context, c *call, request *kmsg.DeleteGroupsRequest) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, group.Timeout)
	defer cancel()

	response := request.ResponseKind().(*kmsg.DeleteGroupsResponse)
	for _, name := range request.Groups {
		ctx, key, err := c.useGroup(ctx, name, manageGroup)
		if err == nil {
			err = h.coordinator.Delete(ctx, key)
		}

		entry := kmsg.NewDeleteGroupsResponseGroup()
		entry.Group = name
		entry.ErrorCode = h.code(err)
		response.Groups = append(response.Groups, entry)
	}
	return response
}
