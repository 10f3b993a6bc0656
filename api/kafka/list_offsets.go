package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/api/kafka/leaderepoch"
	"waggle/api/kafka/timesearch"
	"waggle/broker"
	"waggle/internal/domain/grant"
)

// Timestamps of a ListOffsets request.
const (
	listLatest   = -1
	listEarliest = -2
	// listHighestFrom is the first version that can ask for timesearch.Highest.
	listHighestFrom = 7
	// listMaxMillis is in the year 9999. Later times find nothing either, and PostgreSQL could not represent all.
	listMaxMillis = 253402300799000
)

// listSlot pairs a partition of the request with its place in the response.
type listSlot struct {
	asked  *kmsg.ListOffsetsRequestTopicPartition
	answer *kmsg.ListOffsetsResponseTopicPartition
}

func (s *Server) listOffsets(ctx context.Context, c *call, request *kmsg.ListOffsetsRequest) kmsg.Response {
	response := request.ResponseKind().(*kmsg.ListOffsetsResponse)
	var slots []listSlot
	var queries []broker.OffsetQuery
	for _, topic := range request.Topics {
		allowed := c.allows(auth.ReadOnly, grant.ToFetch(topic.Topic))
		answers := kmsg.NewListOffsetsResponseTopic()
		answers.Topic = topic.Topic
		answers.Partitions = make([]kmsg.ListOffsetsResponseTopicPartition, len(topic.Partitions))
		response.Topics = append(response.Topics, answers)

		for i := range topic.Partitions {
			slot := listSlot{asked: &topic.Partitions[i], answer: &answers.Partitions[i]}
			slot.answer.Default()
			slot.answer.Partition = slot.asked.Partition
			if !allowed {
				slot.answer.ErrorCode = kerr.TopicAuthorizationFailed.Code
				continue
			}
			slots = append(slots, slot)

			partition := readablePartition(topic.Topic, slot.asked.Partition)
			queries = append(queries, broker.OffsetQuery{TopicPartition: partition})
		}
	}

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

	unsettled, err := s.transactions.awaitEnds(ctx, c, request)
	if err != nil {
		s.log.Debug("kafka transaction lookup failed", zap.Error(err))
		return refuse(kerr.NotLeaderForPartition.Code)
	}

	if err := s.fillOffsets(ctx, c, slots, queries, request.Version); err != nil {
		s.log.Debug("kafka offset lookup failed", zap.Error(err))
		return refuse(kerr.NotLeaderForPartition.Code)
	}
	for _, slot := range slots {
		if code, found := unsettled[slot.asked]; found {
			*slot.answer = kmsg.NewListOffsetsResponseTopicPartition()
			slot.answer.Partition = slot.asked.Partition
			slot.answer.ErrorCode = code
		}
	}
	return response
}

// fillOffsets answers the slots. queries has their partitions at the same indexes.
func (s *Server) fillOffsets(
	ctx context.Context, c *call, slots []listSlot, queries []broker.OffsetQuery, version int16,
) error {
	named := leaderepoch.None
	for _, slot := range slots {
		c.conn.epochs.Named(slot.asked.CurrentLeaderEpoch)
		named = max(named, slot.asked.CurrentLeaderEpoch)
	}
	epochs, err := s.epochs.Get(ctx, named)
	if err != nil {
		return err
	}

	rules := listRules{version: version, epochs: epochs}
	for i, slot := range slots {
		queries[i].Since = rules.appendedSince(slot.asked.Timestamp)
	}
	offsets, err := s.offsetsIn(ctx, c, epochs, queries)
	if err != nil {
		return err
	}

	var searched []listSlot
	var searches []timesearch.Query
	for i, slot := range slots {
		slot.fill(offsets[i], rules)
		if slot.answer.ErrorCode == 0 && rules.searches(slot.asked.Timestamp) {
			search := timesearch.Query{TopicPartition: queries[i].TopicPartition, Timestamp: slot.asked.Timestamp}
			searched = append(searched, slot)
			searches = append(searches, search)
		}
	}
	if len(searches) == 0 {
		return nil
	}

	results, err := timesearch.Find(ctx, s.env, c.tenant, searches)
	for i, result := range results {
		searched[i].fillFound(result, epochs)
	}
	return err
}

// listRules say how the timestamps of one request are answered.
type listRules struct {
	version int16
	epochs  leaderepoch.Epochs
}

// searches reports whether a timestamp is looked up among those of the records. Otherwise a time means that of the
// append, as it does in Kafka for version 0.
func (r listRules) searches(timestamp int64) bool {
	if timestamp == timesearch.Highest {
		return r.version >= listHighestFrom
	}
	return r.version > 0 && timestamp >= 0
}

// appendedSince returns the append time to look up for a timestamp, or zero for none.
func (r listRules) appendedSince(timestamp int64) time.Time {
	switch {
	case timestamp == listEarliest && len(r.epochs) > 1:
		return time.UnixMilli(0) // for the epoch of the first record
	case timestamp >= 0 && !r.searches(timestamp):
		return time.UnixMilli(min(timestamp, listMaxMillis))
	default:
		return time.Time{}
	}
}

// fill answers one partition, unless it needs a search. Offset and timestamp stay -1 if no record is recent enough.
func (slot listSlot) fill(offsets broker.TopicOffsets, rules listRules) {
	answer := slot.answer
	answer.ErrorCode = epochErrorCode(rules.epochs, slot.asked.CurrentLeaderEpoch, offsets.Err)
	if answer.ErrorCode != 0 || rules.searches(slot.asked.Timestamp) {
		return
	}

	switch {
	case slot.asked.Timestamp == listLatest:
		answer.Offset = offsets.High
	case slot.asked.Timestamp == listEarliest:
		answer.Offset = offsets.Start
	case slot.asked.Timestamp < 0:
		// The other special timestamps belong to later versions.
		answer.ErrorCode = kerr.UnsupportedVersion.Code
		return
	case !offsets.FoundAt.IsZero():
		answer.Offset = offsets.Found
		answer.Timestamp = offsets.FoundAt.UnixMilli()
	case rules.version == 0:
		answer.Offset = offsets.High
	}

	answer.LeaderEpoch = rules.epochs.Current()
	if !offsets.FoundAt.IsZero() {
		answer.LeaderEpoch = rules.epochs.At(offsets.FoundAt)
	}
	if rules.version == 0 && slot.asked.MaxNumOffsets > 0 {
		answer.OldStyleOffsets = []int64{answer.Offset}
	}
}

// fillFound answers one partition with the result of its search.
func (slot listSlot) fillFound(result timesearch.Result, epochs leaderepoch.Epochs) {
	slot.answer.ErrorCode = readErrorCode(result.Err)
	if result.Err != nil || result.Record == nil {
		return
	}

	slot.answer.Offset = result.Record.Offset
	slot.answer.Timestamp = result.Record.Timestamp
	slot.answer.LeaderEpoch = epochs.At(result.Record.AppendedAt)
}
