package kafka

import (
	"context"
	"crypto/rand"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
	"waggle/api/kafka/produce"
	"waggle/api/kafka/topicconfig"
	"waggle/internal/domain/grant"
)

// produceAPIs returns Produce and InitProducerId. Appends wait until ctx ends, whatever happens to their connection.
func (s *Server) produceAPIs(ctx context.Context) []api {
	service := produce.NewService(s.env.Broker, s.transactions.service, s.topicLimits, int64(s.limits.RequestBytes))
	s.env.Broker.WatchMemory(func() bool { return s.budget.Scarce() || service.Scarce() })
	start := func(_ context.Context, c *call, request kmsg.Request) pending {
		return startProduce(ctx, service, c, request.(*kmsg.ProduceRequest))
	}
	return []api{
		{key: kmsg.Produce, min: 0, max: 9, start: start},
		handle(kmsg.InitProducerID, 0, 4, s.initProducerID),
	}
}

func (s *Server) topicLimits(ctx context.Context, target produce.Target, reload bool) (produce.Limits, error) {
	partition := readablePartition(target.Topic, target.Partition)
	settings, err := s.env.Broker.TopicSettings(ctx, target.Tenant, partition, reload)
	return topicconfig.Limits(settings), err
}

func startProduce(ctx context.Context, service *produce.Service, c *call, request *kmsg.ProduceRequest) pending {
	refusal := refuseProduce(request)
	scope := c.producerScope()
	transaction := c.storedTransaction(groupText(request.TransactionID))
	var batches []produce.Batch
	for _, topic := range request.Topics {
		failure := refusal
		if failure == nil {
			failure = refuseProduceTo(c, topic.Topic)
		}

		for _, partition := range topic.Partitions {
			batches = append(batches, produce.Batch{
				Target:          produce.Target{Tenant: c.tenant, Topic: topic.Topic, Partition: partition.Partition},
				Subject:         c.subject,
				ProducerScope:   scope,
				TransactionalID: transaction,
				Records:         partition.Records,
				Ticket:          c.ticket,
				Failure:         failure,
			})
		}
	}

	started := c.conn.produced.Start(ctx, service, batches)
	return func() reply {
		closes := started.Wait()
		if request.Acks != 0 {
			return reply{response: produceResponse(request, batches), closes: closes}
		}

		// Without a response, closing is the only way to report a failure.
		for i := range batches {
			closes = closes || batches[i].Failure != nil
		}
		return reply{closes: closes}
	}
}

// refuseProduce returns what is wrong with the whole request, or nil.
func refuseProduce(request *kmsg.ProduceRequest) *produce.Failure {
	if request.Acks < -1 || request.Acks > 1 {
		return produce.Refuse(kerr.InvalidRequiredAcks, "acks must be 0, 1 or all")
	}
	return nil
}

// refuseProduceTo returns what is wrong with one topic of the request, or nil.
func refuseProduceTo(c *call, topic string) *produce.Failure {
	if !validTopic(topic) {
		return produce.Refuse(kerr.InvalidTopicException, "the topic name is not valid")
	}
	if need := grant.ToProduce(topic); !c.allows(auth.WriteOnly, need) {
		return produce.Refuse(kerr.TopicAuthorizationFailed,
			"producing needs a role that may write, or the grant %s", need)
	}
	return nil
}

func produceResponse(request *kmsg.ProduceRequest, batches []produce.Batch) *kmsg.ProduceResponse {
	response := request.ResponseKind().(*kmsg.ProduceResponse)
	for _, asked := range request.Topics {
		topic := kmsg.NewProduceResponseTopic()
		topic.Topic = asked.Topic
		topic.Partitions = make([]kmsg.ProduceResponseTopicPartition, len(asked.Partitions))
		for i := range asked.Partitions {
			topic.Partitions[i] = produceResult(&batches[i])
		}
		batches = batches[len(asked.Partitions):]
		response.Topics = append(response.Topics, topic)
	}
	return response
}

func produceResult(batch *produce.Batch) kmsg.ProduceResponseTopicPartition {
	result := kmsg.NewProduceResponseTopicPartition()
	result.Partition = batch.Partition
	result.BaseOffset = batch.Offset
	if batch.Failure != nil {
		result.BaseOffset = -1
		result.ErrorCode = batch.Failure.Kind.Code
		result.ErrorMessage = &batch.Failure.Text
	}
	return result
}

// initProducerID gives an idempotent producer a random ID, so it needs no database, and a restored database cannot
// issue one twice.
func (s *Server) initProducerID(ctx context.Context, c *call, request *kmsg.InitProducerIDRequest) kmsg.Response {
	response := request.ResponseKind().(*kmsg.InitProducerIDResponse)
	response.ProducerID = -1
	response.ProducerEpoch = -1

	switch {
	case request.TransactionalID != nil && *request.TransactionalID != "":
		s.transactions.initProducer(ctx, c, request, response)
	case !c.mayProduceSome():
		response.ErrorCode = kerr.ClusterAuthorizationFailed.Code
	default:
		var random [8]byte
		_, _ = rand.Read(random[:]) // never fails
		response.ProducerID = int64(binary.BigEndian.Uint64(random[:]) >> 1)
		response.ProducerEpoch = 0
	}
	return response
}
