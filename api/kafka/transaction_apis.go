package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"waggle/api/auth"
	"waggle/api/kafka/group"
	groupstore "waggle/api/kafka/group/store"
	"waggle/api/kafka/produce"
	"waggle/broker"
	"waggle/fault"
	"waggle/feature/kafkatxn"
	"waggle/feature/kafkatxn/store"
	"waggle/internal/domain/grant"
)

// transactionHandlers translates between the requests of transactions and their service.
type transactionHandlers struct {
	server  *Server
	service *kafkatxn.Service
	// warnings limits the log's lines about failures that clients repeat.
	warnings rate.Sometimes
}

// transactionAPIs sets s.transactions.
func (s *Server) transactionAPIs() []api {
	h := &transactionHandlers{server: s, warnings: rate.Sometimes{Interval: 10 * time.Second}}
	h.service = kafkatxn.New(s.env, s.config.Transactions, groupstore.WriteCursors)
	s.transactions = h

	return []api{
		handle(kmsg.AddPartitionsToTxn, 0, 3, timed(h.addPartitions)),
		handle(kmsg.AddOffsetsToTxn, 0, 3, timed(h.addGroup)),
		handle(kmsg.EndTxn, 0, 3, timed(h.end)),
		handle(kmsg.DescribeProducers, 0, 0, timed(h.describeProducers)),
		handle(kmsg.DescribeTransactions, 0, 0, timed(h.describe)),
		handle(kmsg.ListTransactions, 0, 0, timed(h.list)),
	}
}

// timed bounds the database work of a handler.
func timed[R kmsg.Request](handler func(context.Context, *call, R) kmsg.Response,
) func(context.Context, *call, R) kmsg.Response {
	return func(ctx context.Context, c *call, request R) kmsg.Response {
		ctx, cancel := context.WithTimeout(ctx, group.Timeout)
		defer cancel()
		return handler(ctx, c, request)
	}
}

func (c *call) transactionKey(name string) kafkatxn.Key {
	return kafkatxn.Key{Tenant: c.tenant, Name: c.storedTransaction(name)}
}

// transactionSender returns a refusal if the sender may not produce.
func (c *call) transactionSender(name string, producer int64, epoch int16) (kafkatxn.Sender, error) {
	sender := kafkatxn.Sender{
		Key: c.transactionKey(name), Producer: store.Producer{ID: producer, Epoch: epoch},
		Arrived: c.arrived, Gone: c.gone,
	}
	if !c.mayTransact() {
		return sender, kerr.TransactionalIDAuthorizationFailed
	}
	return sender, nil
}

// code returns the error code for a result, and logs the causes that it does not tell. knowsFenced says that the
// request's version has PRODUCER_FENCED. Clients retry after a failure of the database.
func (h *transactionHandlers) code(key kafkatxn.Key, err error, knowsFenced bool) int16 {
	if err == nil {
		return 0
	}
	if refusal, refused := errors.AsType[*kerr.Error](err); refused {
		return refusal.Code
	}

	refusal := produce.TransactionRefusal(err)
	if refusal == nil || refusal == kerr.PolicyViolation || refusal == kerr.InvalidRequest {
		h.warn(key, err)
	}
	switch {
	case knowsFenced && refusal == kerr.InvalidProducerEpoch:
		return kerr.ProducerFenced.Code
	case refusal != nil:
		return refusal.Code
	case broker.CauseOf(err).Reason == fault.Contention:
		return kerr.ConcurrentTransactions.Code
	}
	return kerr.CoordinatorNotAvailable.Code
}

func (h *transactionHandlers) warn(key kafkatxn.Key, err error) {
	const shownBytes = 256
	if errors.Is(err, context.Canceled) {
		return
	}
	h.warnings.Do(func() {
		h.server.log.Warn("a request of a Kafka transaction failed", zap.String("code", "WG0930"), zap.Error(err),
			zap.Stringer("tenant", key.Tenant),
			zap.String("transactionalId", key.Name[:min(len(key.Name), shownBytes)]))
	})
}

func (h *transactionHandlers) initProducer(ctx context.Context, c *call, request *kmsg.InitProducerIDRequest,
	response *kmsg.InitProducerIDResponse,
) {
	ctx, cancel := context.WithTimeout(ctx, group.Timeout)
	defer cancel()

	sender, err := c.transactionSender(*request.TransactionalID, request.ProducerID, request.ProducerEpoch)
	if err == nil && (request.ProducerID < 0) != (request.ProducerEpoch < 0) {
		err = kerr.InvalidRequest
	}
	if err == nil {
		var producer store.Producer
		producer, err = h.service.Init(ctx, sender, time.Duration(request.TransactionTimeoutMillis)*time.Millisecond)
		response.ProducerID = producer.ID
		response.ProducerEpoch = producer.Epoch
	}
	response.ErrorCode = h.code(sender.Key, err, request.Version >= 4)
}

// addPartitions adds all partitions or none.
func (h *transactionHandlers) addPartitions(ctx context.Context, c *call, request *kmsg.AddPartitionsToTxnRequest,
) kmsg.Response {
	var partitions []store.Partition
	for _, topic := range request.Topics {
		for _, number := range topic.Partitions {
			partitions = append(partitions, store.Partition{Topic: topic.Topic, Number: number})
		}
	}

	var forbidden map[string]bool
	var unknown map[store.Partition]bool
	sender, err := c.transactionSender(request.TransactionalID, request.ProducerID, request.ProducerEpoch)
	if err == nil {
		forbidden = c.forbiddenTargets(request.Topics)
	}
	if err == nil && len(forbidden) == 0 {
		unknown, err = h.unknownPartitions(ctx, c, partitions)
	}
	if len(forbidden) > 0 || len(unknown) > 0 {
		err = kerr.OperationNotAttempted
	}
	if err == nil {
		err = h.service.AddPartitions(ctx, sender, partitions)
	}
	code := h.code(sender.Key, err, request.Version >= 2)

	response := request.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
	for _, topic := range request.Topics {
		entry := kmsg.AddPartitionsToTxnResponseTopic{Topic: topic.Topic}
		for _, number := range topic.Partitions {
			result := kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: number, ErrorCode: code}
			if forbidden[topic.Topic] {
				result.ErrorCode = kerr.TopicAuthorizationFailed.Code
			}
			if unknown[store.Partition{Topic: topic.Topic, Number: number}] {
				result.ErrorCode = kerr.UnknownTopicOrPartition.Code
			}
			entry.Partitions = append(entry.Partitions, result)
		}
		response.Topics = append(response.Topics, entry)
	}
	return response
}

// forbiddenTargets returns the topics that the sender may not produce to.
func (c *call) forbiddenTargets(topics []kmsg.AddPartitionsToTxnRequestTopic) map[string]bool {
	forbidden := map[string]bool{}
	for _, topic := range topics {
		if !c.allows(auth.WriteOnly, grant.ToProduce(topic.Topic)) {
			forbidden[topic.Topic] = true
		}
	}
	return forbidden
}

func (h *transactionHandlers) unknownPartitions(ctx context.Context, c *call, partitions []store.Partition,
) (map[store.Partition]bool, error) {
	_, unknown, err := group.FindQueues(ctx, h.server.env.Broker.PeekTopic, c.tenant, partitions)
	return partitionSet(unknown), err
}

func partitionSet(partitions []store.Partition) map[store.Partition]bool {
	set := make(map[store.Partition]bool, len(partitions))
	for _, partition := range partitions {
		set[partition] = true
	}
	return set
}

func (h *transactionHandlers) end(ctx context.Context, c *call, request *kmsg.EndTxnRequest) kmsg.Response {
	end := h.service.Abort
	if request.Commit {
		end = h.service.Commit
	}
	sender, err := c.transactionSender(request.TransactionalID, request.ProducerID, request.ProducerEpoch)
	if err == nil {
		err = end(ctx, sender)
	}

	response := request.ResponseKind().(*kmsg.EndTxnResponse)
	response.ErrorCode = h.code(sender.Key, err, request.Version >= 2)
	return response
}
