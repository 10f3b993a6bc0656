package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
	"waggle/internal/domain/grant"
)

// The timeout of a DeleteRecords request is kept within these bounds. A retry continues where the request stopped.
const (
	minDeleteRecordsTimeout = 10 * time.Second
	maxDeleteRecordsTimeout = 5 * time.Minute
)

func (s *Server) deleteRecords(ctx context.Context, c *call, request *kmsg.DeleteRecordsRequest) kmsg.Response {
	timeout := time.Duration(request.TimeoutMillis) * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, min(max(timeout, minDeleteRecordsTimeout), maxDeleteRecordsTimeout))
	defer cancel()

	response := request.ResponseKind().(*kmsg.DeleteRecordsResponse)
	for _, topic := range request.Topics {
		answers := kmsg.NewDeleteRecordsResponseTopic()
		answers.Topic = topic.Topic
		for _, asked := range topic.Partitions {
			answers.Partitions = append(answers.Partitions, s.deletePartitionRecords(ctx, c, topic.Topic, asked))
		}
		response.Topics = append(response.Topics, answers)
	}
	return response
}

func (s *Server) deletePartitionRecords(
	ctx context.Context, c *call, topic string, asked kmsg.DeleteRecordsRequestTopicPartition,
) kmsg.DeleteRecordsResponseTopicPartition {
	answer := kmsg.NewDeleteRecordsResponseTopicPartition()
	answer.Partition = asked.Partition
	answer.LowWatermark = -1
	if !c.allows(auth.Admin, grant.ToManage(topic)) {
		answer.ErrorCode = kerr.TopicAuthorizationFailed.Code
		return answer
	}

	start, err := s.env.Broker.DeleteRecords(ctx, c.tenant, readablePartition(topic, asked.Partition), asked.Offset)
	switch {
	case err == nil:
		answer.LowWatermark = start
	case ctx.Err() != nil:
		answer.ErrorCode = kerr.RequestTimedOut.Code
	default:
		answer.ErrorCode = readErrorCode(err)
	}
	return answer
}
