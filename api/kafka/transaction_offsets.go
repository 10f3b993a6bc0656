package kafka

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
	"waggle/api/kafka/group"
	"waggle/api/kafka/produce"
	"waggle/feature/kafkatxn"
	"waggle/feature/kafkatxn/store"
	"waggle/internal/domain/grant"
)

func (h *transactionHandlers) addGroup(ctx context.Context, c *call, request *kmsg.AddOffsetsToTxnRequest,
) kmsg.Response {
	sender, err := c.transactionSender(request.TransactionalID, request.ProducerID, request.ProducerEpoch)
	if err == nil && !c.mayUseGroup(request.Group, consumeGroup) {
		err = kerr.GroupAuthorizationFailed
	}
	if err == nil {
		err = group.CheckID(request.Group)
	}
	if err == nil {
		err = h.service.AddGroup(ctx, sender, request.Group)
	}

	response := request.ResponseKind().(*kmsg.AddOffsetsToTxnResponse)
	response.ErrorCode = h.code(sender.Key, err, request.Version >= 2)
	return response
}

func (h *groupHandlers) commitInTransaction(ctx context.Context, c *call, request *kmsg.TxnOffsetCommitRequest,
) kmsg.Response {
	offsets := map[group.Partition]group.Offset{}
	for _, topic := range request.Topics {
		for _, p := range topic.Partitions {
			partition := group.Partition{Topic: topic.Topic, Number: p.Partition}
			offsets[partition] = group.Offset{
				Offset: p.Offset, Metadata: groupText(p.Metadata), LeaderEpoch: p.LeaderEpoch,
			}
		}
	}

	var key group.Key
	var results map[group.Partition]error
	sender, failure := c.transactionSender(request.TransactionalID, request.ProducerID, request.ProducerEpoch)
	if failure == nil {
		ctx, key, failure = c.useGroup(ctx, request.Group, consumeGroup)
	}
	if failure == nil {
		ctx, failure = h.server.capOffsets(ctx, c, offsets)
	}
	if failure == nil {
		who := groupIdentity(request.MemberID, request.InstanceID)
		write := h.server.transactions.offsetWriter(sender)
		results = h.coordinator.CommitInTransaction(ctx, key, who, request.Generation, offsets, write)
	}

	response := request.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
	for _, topic := range request.Topics {
		entry := kmsg.TxnOffsetCommitResponseTopic{Topic: topic.Topic}
		for _, p := range topic.Partitions {
			err := cmp.Or(failure, results[group.Partition{Topic: topic.Topic, Number: p.Partition}])
			result := kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: h.code(err)}
			entry.Partitions = append(entry.Partitions, result)
		}
		response.Topics = append(response.Topics, entry)
	}
	return response
}

// offsetWriter translates only refusals. Failures are answered as those of other group requests.
func (h *transactionHandlers) offsetWriter(sender kafkatxn.Sender) group.OffsetWriter {
	return func(ctx context.Context, cursors store.Cursors, fence kafkatxn.GroupFence) ([]int64, error) {
		written, err := h.service.AddOffsets(ctx, sender, cursors, fence)
		if produce.TransactionRefusal(err) != nil {
			return nil, kerr.ErrorForCode(h.code(sender.Key, err, false))
		}
		return written, err
	}
}

func (h *transactionHandlers) pendingOffsets(ctx context.Context, key group.Key) (map[store.Partition]bool, error) {
	if err := group.CheckID(key.Name); err != nil {
		return nil, err
	}
	pending, err := h.service.PendingOffsets(ctx, key.Tenant, key.Name)
	return partitionSet(pending), err
}

// awaitEnds precedes the reads of ListOffsets. It returns the entries whose end cannot be told yet.
func (h *transactionHandlers) awaitEnds(ctx context.Context, c *call, request *kmsg.ListOffsetsRequest,
) (map[*kmsg.ListOffsetsRequestTopicPartition]int16, error) {
	const readUncommitted = 0
	asked := map[*kmsg.ListOffsetsRequestTopicPartition]store.Partition{}
	for _, topic := range request.Topics {
		if !c.allows(auth.ReadOnly, grant.ToFetch(topic.Topic)) {
			continue
		}
		for i, p := range topic.Partitions {
			if request.IsolationLevel == readUncommitted && p.Timestamp == listLatest && validTopic(topic.Topic) {
				asked[&topic.Partitions[i]] = store.Partition{Topic: topic.Topic, Number: p.Partition}
			}
		}
	}
	if len(asked) == 0 {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, group.Timeout)
	defer cancel()
	open, err := h.service.AwaitCommits(ctx, c.tenant, slices.Collect(maps.Values(asked)))

	code := kerr.OffsetNotAvailable.Code
	if request.Version < 5 {
		code = kerr.LeaderNotAvailable.Code
	}
	codes := map[*kmsg.ListOffsetsRequestTopicPartition]int16{}
	for entry, partition := range asked {
		if open[partition] {
			codes[entry] = code
		}
	}
	return codes, err
}
