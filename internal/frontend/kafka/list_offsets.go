package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/broker"
)

// Timestamps of a ListOffsets request.
const (
	listLatest   = -1
	listEarliest = -2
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
		answers := kmsg.NewListOffsetsResponseTopic()
		answers.Topic = topic.Topic
		answers.Partitions = make([]kmsg.ListOffsetsResponseTopicPartition, len(topic.Partitions))
		response.Topics = append(response.Topics, answers)

		for i := range topic.Partitions {
			slot := listSlot{asked: &topic.Partitions[i], answer: &answers.Partitions[i]}
			slot.answer.Default()
			slot.answer.Partition = slot.asked.Partition
			slots = append(slots, slot)

			query := broker.OffsetQuery{TopicPartition: readablePartition(topic.Topic, slot.asked.Partition)}
			if slot.asked.Timestamp >= 0 {
				query.Since = time.UnixMilli(min(slot.asked.Timestamp, listMaxMillis))
			}
			queries = append(queries, query)
		}
	}

	refuse := func(code int16) kmsg.Response {
		for _, slot := range slots {
			slot.answer.ErrorCode = code
		}
		return response
	}
	if !c.may(auth.ReadOnly) {
		return refuse(kerr.TopicAuthorizationFailed.Code)
	}
	if len(slots) > maxReadPartitions {
		return refuse(kerr.InvalidRequest.Code)
	}

	offsets, err := s.env.Broker.TopicOffsets(ctx, c.tenant, queries)
	if err != nil {
		s.log.Debug("kafka offset lookup failed", zap.Error(err))
		return refuse(kerr.NotLeaderForPartition.Code)
	}
	for i, slot := range slots {
		slot.fill(offsets[i], request.Version)
	}
	return response
}

// fill answers one partition. Offset and timestamp stay -1 if no record is recent enough.
func (slot listSlot) fill(offsets broker.TopicOffsets, version int16) {
	answer := slot.answer
	switch {
	case offsets.Err != nil:
		answer.ErrorCode = readErrorCode(offsets.Err)
	case slot.asked.Timestamp == listLatest:
		answer.Offset = offsets.High
	case slot.asked.Timestamp == listEarliest:
		answer.Offset = offsets.Start
	case slot.asked.Timestamp < 0:
		// The other special timestamps belong to later versions.
		answer.ErrorCode = kerr.UnsupportedVersion.Code
	case !offsets.FoundAt.IsZero():
		answer.Offset = offsets.Found
		answer.Timestamp = offsets.FoundAt.UnixMilli()
	case version == 0:
		answer.Offset = offsets.High
	}

	if version == 0 && answer.ErrorCode == 0 && slot.asked.MaxNumOffsets > 0 {
		answer.OldStyleOffsets = []int64{answer.Offset}
	}
}
