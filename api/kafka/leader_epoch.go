package kafka

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/api/kafka/group"
	"waggle/api/kafka/group/store"
	"waggle/api/kafka/leaderepoch"
	"waggle/broker"
	"waggle/internal/domain/grant"
	"waggle/pg"
)

// epochSlot pairs a partition of an OffsetForLeaderEpoch request with its place in the response.
type epochSlot struct {
	partition broker.TopicPartition
	asked     *kmsg.OffsetForLeaderEpochRequestTopicPartition
	answer    *kmsg.OffsetForLeaderEpochResponseTopicPartition
}

// offsetForLeaderEpoch tells a consumer where the epoch of its last record ends.
func (s *Server) offsetForLeaderEpoch(ctx context.Context, c *call, request *kmsg.OffsetForLeaderEpochRequest,
) kmsg.Response {
	response := request.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
	slots := epochSlots(c, request, response)
	refuse := func(code int16) kmsg.Response {
		for _, slot := range slots {
			slot.answer.ErrorCode = code
		}
		return response
	}
	if len(slots) == 0 {
		return response
	}
	if len(slots) > maxReadPartitions {
		return refuse(kerr.InvalidRequest.Code)
	}

	if err := s.fillEpochEnds(ctx, c, slots); err != nil {
		s.log.Debug("kafka epoch lookup failed", zap.Error(err))
		return refuse(kerr.NotLeaderForPartition.Code)
	}
	return response
}

// epochSlots lays out the response. A partition that the sender may not read is refused and gets no slot.
func epochSlots(c *call, request *kmsg.OffsetForLeaderEpochRequest, response *kmsg.OffsetForLeaderEpochResponse,
) []epochSlot {
	var slots []epochSlot
	for _, topic := range request.Topics {
		allowed := c.allows(auth.ReadOnly, grant.ToFetch(topic.Topic))
		answers := kmsg.NewOffsetForLeaderEpochResponseTopic()
		answers.Topic = topic.Topic
		answers.Partitions = make([]kmsg.OffsetForLeaderEpochResponseTopicPartition, len(topic.Partitions))
		response.Topics = append(response.Topics, answers)

		for i := range topic.Partitions {
			slot := epochSlot{asked: &topic.Partitions[i], answer: &answers.Partitions[i]}
			slot.partition = readablePartition(topic.Topic, slot.asked.Partition)
			slot.answer.Default()
			slot.answer.Partition = slot.asked.Partition
			if !allowed {
				slot.answer.ErrorCode = kerr.TopicAuthorizationFailed.Code
				continue
			}
			slots = append(slots, slot)
		}
	}
	return slots
}

func (s *Server) fillEpochEnds(ctx context.Context, c *call, slots []epochSlot) error {
	named := leaderepoch.None
	for _, slot := range slots {
		c.conn.epochs.Named(slot.asked.CurrentLeaderEpoch)
		named = max(named, slot.asked.CurrentLeaderEpoch, slot.asked.LeaderEpoch)
	}
	epochs, err := s.epochs.Get(ctx, named)
	if err != nil {
		return err
	}

	known := make([]int32, len(slots))
	queries := make([]broker.OffsetQuery, len(slots))
	for i, slot := range slots {
		queries[i].TopicPartition = slot.partition
		known[i], queries[i].Since = epochs.End(slot.asked.LeaderEpoch)
	}
	offsets, err := s.offsetsIn(ctx, c, epochs, queries)
	if err != nil {
		return err
	}

	for i, slot := range slots {
		slot.answer.ErrorCode = epochErrorCode(epochs, slot.asked.CurrentLeaderEpoch, offsets[i].Err)
		if slot.answer.ErrorCode == 0 && known[i] != leaderepoch.None {
			slot.answer.LeaderEpoch = known[i]
			slot.answer.EndOffset = foundOrEnd(offsets[i])
			c.conn.epochs.Validated(slot.partition, epochs)
		}
	}
	return nil
}

// offsetsIn answers queries that were derived from the epochs. It fails if a new epoch has begun meanwhile.
func (s *Server) offsetsIn(ctx context.Context, c *call, epochs leaderepoch.Epochs, queries []broker.OffsetQuery,
) ([]broker.TopicOffsets, error) {
	offsets, err := s.env.Broker.TopicOffsets(ctx, c.tenant, queries)
	if err != nil {
		return nil, err
	}

	after, err := s.epochs.Get(ctx, leaderepoch.None)
	if err != nil {
		return nil, err
	}
	if after.Current() != epochs.Current() {
		return nil, pg.ErrHistoryChanged
	}
	return offsets, nil
}

func foundOrEnd(offsets broker.TopicOffsets) int64 {
	if offsets.FoundAt.IsZero() {
		return offsets.High
	}
	return offsets.Found
}

// epochErrorCode is readErrorCode for a request that names an epoch. A fenced consumer must not learn that its offset
// is out of range: it would apply its reset policy instead of rewinding.
func epochErrorCode(epochs leaderepoch.Epochs, named int32, err error) int16 {
	if code := epochs.Check(named); code != 0 && !errors.Is(err, broker.ErrUnknownTopic) {
		return code
	}
	return readErrorCode(err)
}

// metadataEpoch returns the leader epoch of the topics' partitions. If it cannot be read, it refuses the topics.
func (s *Server) metadataEpoch(ctx context.Context, topics []metadataTopic) int32 {
	described := func(topic metadataTopic) bool { return topic.refusal == nil }
	if !slices.ContainsFunc(topics, described) {
		return leaderepoch.None
	}

	epochs, err := s.epochs.Reload(ctx)
	if err == nil {
		return epochs.Current()
	}

	s.log.Debug("kafka epoch lookup failed", zap.Error(err))
	for i := range topics {
		if described(topics[i]) {
			topics[i].refusal = kerr.LeaderNotAvailable
		}
	}
	return leaderepoch.None
}

// withCurrentEpochs removes every epoch but the current one from offsets that have just been read.
//
// A client may repeat the epoch with its later offsets, which capOffsets would hold at the end of a past epoch.
// The epoch of another cluster would make Java and franz-go rewind, or wait for newer metadata.
func (s *Server) withCurrentEpochs(ctx context.Context, c *call, offsets []store.Offset) ([]store.Offset, error) {
	named := leaderepoch.None
	for _, offset := range offsets {
		named = max(named, offset.LeaderEpoch)
	}
	if named == leaderepoch.None {
		return offsets, nil
	}

	epochs, err := s.epochs.Get(ctx, named)
	if err != nil {
		return nil, err
	}
	for i := range offsets {
		if offsets[i].LeaderEpoch != epochs.Current() || !c.conn.epochs.SeesCommitted() {
			offsets[i].LeaderEpoch = leaderepoch.None
		}
	}
	return offsets, nil
}

// capOffsets lowers each offset that names a past epoch to the end of that epoch, because what the consumer read beyond
// it was lost. The commit must use the returned context, in which it fails if it is the first to meet a failover.
func (s *Server) capOffsets(ctx context.Context, c *call, offsets map[group.Partition]group.Offset,
) (context.Context, error) {
	named := leaderepoch.None
	for _, offset := range offsets {
		named = max(named, offset.LeaderEpoch)
	}
	if named <= 0 {
		return ctx, nil
	}

	checked := pg.InHistory(ctx, s.env.DB.CurrentHistory())
	epochs, err := s.epochs.Get(ctx, named)
	if err != nil {
		return ctx, err
	}

	var partitions []group.Partition
	var queries []broker.OffsetQuery
	for partition, offset := range offsets {
		if epochs.Ended(offset.LeaderEpoch) && c.sees(partition.Topic) {
			query := broker.OffsetQuery{TopicPartition: readablePartition(partition.Topic, partition.Number)}
			_, query.Since = epochs.End(offset.LeaderEpoch)
			partitions = append(partitions, partition)
			queries = append(queries, query)
		}
	}
	if len(queries) == 0 {
		return checked, nil
	}

	ends, err := s.env.Broker.TopicOffsets(ctx, c.tenant, queries)
	if err != nil {
		return ctx, err
	}
	for i, end := range ends {
		if errors.Is(end.Err, broker.ErrUnknownTopic) {
			continue // the commit reports it
		}
		if end.Err != nil {
			return ctx, end.Err
		}

		offset := offsets[partitions[i]]
		if offset.Offset > foundOrEnd(end) {
			c.reportCapped(partitions[i])
		}
		offset.Offset = min(offset.Offset, foundOrEnd(end))
		offsets[partitions[i]] = offset
	}
	return checked, nil
}

func (c *call) reportCapped(partition group.Partition) {
	server := c.conn.server
	server.logs.capped.Do(func() {
		server.log.Warn("lowered a Kafka offset to the end of its leader epoch", zap.String("code", "WG0924"),
			zap.Stringer("tenant", c.tenant), zap.String("topic", logText(partition.Topic)), zap.String("host", c.host))
	})
}
