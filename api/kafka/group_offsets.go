package kafka

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/group"
	"waggle/api/kafka/group/store"
	"waggle/internal/domain/grant"
	"waggle/pg"
)

// groupEntryBytes is what a partition or a member counts towards the size of a response, besides its texts.
const groupEntryBytes = 64

// commit ignores the timestamps and retention times of versions 1 to 4, because offsets never expire. Version 0 names
// no member, so it commits from outside the group.
func (h *groupHandlers) commit(ctx context.Context, c *call, request *kmsg.OffsetCommitRequest) kmsg.Response {
	offsets := map[group.Partition]group.Offset{}
	for _, topic := range request.Topics {
		for _, p := range topic.Partitions {
			partition := group.Partition{Topic: topic.Topic, Number: p.Partition}
			offsets[partition] = group.Offset{
				Offset: p.Offset, Metadata: groupText(p.Metadata), LeaderEpoch: p.LeaderEpoch,
			}
		}
	}

	var results map[group.Partition]error
	ctx, key, failure := c.useGroup(ctx, request.Group, consumeGroup)
	if failure == nil {
		ctx, failure = h.server.capOffsets(ctx, c, offsets)
	}
	if failure == nil {
		results = h.commitAudited(ctx, c, request, key, offsets)
	}

	response := request.ResponseKind().(*kmsg.OffsetCommitResponse)
	for _, topic := range request.Topics {
		entry := kmsg.NewOffsetCommitResponseTopic()
		entry.Topic = topic.Topic
		for _, p := range topic.Partitions {
			err := results[group.Partition{Topic: topic.Topic, Number: p.Partition}]
			if failure != nil {
				err = failure
			} else if errors.Is(err, pg.ErrUnknownOutcome) {
				err = kerr.RequestTimedOut
			}

			partition := kmsg.NewOffsetCommitResponseTopicPartition()
			partition.Partition = p.Partition
			partition.ErrorCode = h.code(err)
			entry.Partitions = append(entry.Partitions, partition)
		}
		response.Topics = append(response.Topics, entry)
	}
	return response
}

func (h *groupHandlers) fetchOffsets(ctx context.Context, c *call, request *kmsg.OffsetFetchRequest) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, group.Timeout)
	defer cancel()
	room := group.MaxResponseBytes

	response := request.ResponseKind().(*kmsg.OffsetFetchResponse)
	if request.Version >= 8 {
		for _, wanted := range request.Groups {
			response.Groups = append(response.Groups, h.offsetsOf(ctx, c, wanted, request.RequireStable, &room))
		}
		return response
	}

	found := h.offsetsOf(ctx, c, groupOnlyFetched(request), request.RequireStable, &room)
	response.ErrorCode = found.ErrorCode
	for _, topic := range found.Topics {
		entry := kmsg.NewOffsetFetchResponseTopic()
		entry.Topic = topic.Topic
		for _, partition := range topic.Partitions {
			entry.Partitions = append(entry.Partitions, kmsg.OffsetFetchResponseTopicPartition(partition))
		}
		response.Topics = append(response.Topics, entry)
	}
	return response
}

// groupOnlyFetched returns the one group of a request before version 8.
func groupOnlyFetched(request *kmsg.OffsetFetchRequest) kmsg.OffsetFetchRequestGroup {
	wanted := kmsg.NewOffsetFetchRequestGroup()
	wanted.Group = request.Group
	if request.Topics != nil {
		wanted.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
	}

	for _, topic := range request.Topics {
		entry := kmsg.NewOffsetFetchRequestGroupTopic()
		entry.Topic = topic.Topic
		entry.Partitions = topic.Partitions
		wanted.Topics = append(wanted.Topics, entry)
	}
	return wanted
}

// offsetsOf answers for one group, and takes its size from room. Null topics ask for all committed offsets.
func (h *groupHandlers) offsetsOf(ctx context.Context, c *call, wanted kmsg.OffsetFetchRequestGroup, stable bool,
	room *int,
) kmsg.OffsetFetchResponseGroup {
	var names []string
	if wanted.Topics != nil {
		names = make([]string, len(wanted.Topics))
	}
	for i, topic := range wanted.Topics {
		names[i] = topic.Topic
	}

	var offsets []store.Offset
	ctx, key, err := c.useGroup(ctx, wanted.Group, inspectGroup)
	if err == nil && *room < 0 {
		err = kerr.PolicyViolation
	}
	if err == nil && wanted.MemberID != nil && wanted.MemberEpoch >= 0 {
		err = h.coordinator.CheckEpoch(ctx, key, *wanted.MemberID, wanted.MemberEpoch)
	}
	var pending map[group.Partition]bool
	if err == nil && stable {
		pending, err = h.server.transactions.pendingOffsets(ctx, key)
	}
	if err == nil {
		offsets, err = h.coordinator.Offsets(ctx, key, names)
	}
	if err == nil {
		offsets, err = h.server.withCurrentEpochs(ctx, c, offsets)
	}

	found := kmsg.NewOffsetFetchResponseGroup()
	found.Group = wanted.Group
	found.ErrorCode = h.code(err)
	if found.ErrorCode == kerr.CoordinatorNotAvailable.Code {
		// Java consumers before 3.9 would throw that error out of poll().
		found.ErrorCode = kerr.CoordinatorLoadInProgress.Code
	}
	if wanted.Topics == nil {
		wanted.Topics = groupCommittedTopics(offsets)
	}

	committed := make(map[group.Partition]store.Offset, len(offsets))
	for _, offset := range offsets {
		committed[group.Partition{Topic: offset.Topic, Number: offset.Partition}] = offset
	}

	for _, topic := range wanted.Topics {
		allowed := c.allows(inspectGroup.level, grant.ToInspectGroup(topic.Topic, wanted.Group))
		entry := kmsg.NewOffsetFetchResponseGroupTopic()
		entry.Topic = topic.Topic
		for _, number := range topic.Partitions {
			// Versions 0 and 1 have no error for the group, and no failure may look like an absent commit.
			partition := groupNoOffset(number, found.ErrorCode)
			offset, exists := committed[group.Partition{Topic: topic.Topic, Number: number}]
			*room -= groupEntryBytes + len(offset.Metadata)
			switch {
			case !allowed:
				partition.ErrorCode = cmp.Or(found.ErrorCode, kerr.TopicAuthorizationFailed.Code)
			case pending[group.Partition{Topic: topic.Topic, Number: number}]:
				partition.ErrorCode = kerr.UnstableOffsetCommit.Code
			case exists && *room < 0:
				partition.ErrorCode = kerr.PolicyViolation.Code
			case exists:
				partition.Offset = offset.Offset
				partition.LeaderEpoch = offset.LeaderEpoch
				partition.Metadata = new(string(offset.Metadata))
			}
			entry.Partitions = append(entry.Partitions, partition)
		}
		found.Topics = append(found.Topics, entry)
	}
	return found
}

func groupNoOffset(number int32, code int16) kmsg.OffsetFetchResponseGroupTopicPartition {
	partition := kmsg.NewOffsetFetchResponseGroupTopicPartition()
	partition.Partition = number
	partition.Offset = -1
	partition.LeaderEpoch = -1
	partition.Metadata = new("")
	partition.ErrorCode = code
	return partition
}

// groupCommittedTopics lists the partitions that have a commit. The offsets are in order of topic.
func groupCommittedTopics(offsets []store.Offset) []kmsg.OffsetFetchRequestGroupTopic {
	var topics []kmsg.OffsetFetchRequestGroupTopic
	for _, offset := range offsets {
		if offset.Offset == -1 {
			continue
		}
		if len(topics) == 0 || topics[len(topics)-1].Topic != offset.Topic {
			topics = append(topics, kmsg.OffsetFetchRequestGroupTopic{Topic: offset.Topic})
		}

		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, offset.Partition)
	}
	return topics
}

func (h *groupHandlers) deleteOffsets(ctx context.Context, c *call, request *kmsg.OffsetDeleteRequest) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, group.Timeout)
	defer cancel()

	var partitions []group.Partition
	for _, topic := range request.Topics {
		for _, p := range topic.Partitions {
			partitions = append(partitions, group.Partition{Topic: topic.Topic, Number: p.Partition})
		}
	}

	var refusals map[group.Partition]error
	ctx, key, err := c.useGroup(ctx, request.Group, manageGroup)
	if err == nil {
		refusals, err = h.coordinator.DeleteOffsets(ctx, key, partitions)
	}

	response := request.ResponseKind().(*kmsg.OffsetDeleteResponse)
	if err != nil {
		response.ErrorCode = h.code(err)
		return response
	}

	for _, topic := range request.Topics {
		entry := kmsg.NewOffsetDeleteResponseTopic()
		entry.Topic = topic.Topic
		for _, p := range topic.Partitions {
			partition := kmsg.NewOffsetDeleteResponseTopicPartition()
			partition.Partition = p.Partition
			partition.ErrorCode = h.code(refusals[group.Partition{Topic: topic.Topic, Number: p.Partition}])
			entry.Partitions = append(entry.Partitions, partition)
		}
		response.Topics = append(response.Topics, entry)
	}
	return response
}
