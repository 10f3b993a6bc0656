package kafka

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
	"waggle/feature/kafkatxn"
	"waggle/feature/kafkatxn/store"
	"waggle/internal/domain/sequence"
)

// transactionStates are those that Kafka knows. Only the first four occur here.
var transactionStates = []string{
	string(store.Empty), string(store.Ongoing), string(store.Committed), string(store.Aborted),
	"PrepareCommit", "PrepareAbort", "PrepareEpochFence", "Dead",
}

// mayDescribeTransactions includes write-only, because a producer such as Flink's lists what it must abort.
func (c *call) mayDescribeTransactions() bool { return c.may(auth.ReadOnly) || c.mayTransact() }

// readCode is code for reads. Java's admin client gives up after the errors that producers retry.
func (h *transactionHandlers) readCode(key kafkatxn.Key, err error) int16 {
	code := h.code(key, err, false)
	if code == kerr.CoordinatorNotAvailable.Code || code == kerr.ConcurrentTransactions.Code {
		return kerr.CoordinatorLoadInProgress.Code
	}
	return code
}

// list returns the IDs that this broker coordinates, because clients ask all brokers and join the lists.
func (h *transactionHandlers) list(ctx context.Context, c *call, request *kmsg.ListTransactionsRequest) kmsg.Response {
	response := request.ResponseKind().(*kmsg.ListTransactionsResponse)
	if !c.mayDescribeTransactions() {
		return response
	}

	var states []string
	for _, state := range request.StateFilters {
		if slices.Contains(transactionStates, state) {
			states = append(states, state)
		} else {
			response.UnknownStateFilters = append(response.UnknownStateFilters, state)
		}
	}
	if len(request.StateFilters) == 0 {
		states = transactionStates
	}

	listed, err := h.service.List(ctx, c.tenant, states, request.ProducerIDFilters)
	response.ErrorCode = h.readCode(c.transactionKey(""), err)
	brokers := h.server.brokers()
	scope := c.producerScope()
	for _, t := range listed {
		name, own := strings.CutPrefix(t.Name, scope)
		if !own && !c.may(auth.ReadOnly) {
			continue
		}
		if !h.server.coordinates(brokers, name) {
			continue
		}
		response.TransactionStates = append(response.TransactionStates, kmsg.ListTransactionsResponseTransactionState{
			TransactionalID: name, ProducerID: t.Producer, TransactionState: string(t.State),
		})
	}
	return response
}

func (h *transactionHandlers) describe(ctx context.Context, c *call, request *kmsg.DescribeTransactionsRequest,
) kmsg.Response {
	response := request.ResponseKind().(*kmsg.DescribeTransactionsResponse)
	room := kafkatxn.MaxListed
	for _, name := range request.TransactionalIDs {
		entry := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: name}
		err := h.describeOne(ctx, c, &entry, &room)
		entry.ErrorCode = h.readCode(c.transactionKey(name), err)
		response.TransactionStates = append(response.TransactionStates, entry)
	}
	return response
}

// describeOne takes the transaction's partitions from room. The client asks again for what finds none left.
func (h *transactionHandlers) describeOne(ctx context.Context, c *call,
	entry *kmsg.DescribeTransactionsResponseTransactionState, room *int,
) error {
	if !c.mayDescribeTransactions() {
		return kerr.TransactionalIDAuthorizationFailed
	}
	if *room <= 0 {
		return kerr.CoordinatorLoadInProgress
	}
	t, added, err := h.service.Describe(ctx, c.transactionKey(entry.TransactionalID))
	if err == nil && t == nil && c.may(auth.ReadOnly) && c.producerScope() != "" {
		// The sender has a scope for producing, but its role shows it the other IDs too.
		t, added, err = h.service.Describe(ctx, kafkatxn.Key{Tenant: c.tenant, Name: entry.TransactionalID})
	}
	if err != nil {
		return err
	}
	if t == nil {
		return kerr.TransactionalIDNotFound
	}

	entry.State = string(t.State)
	entry.TimeoutMillis = int32(t.Timeout.Milliseconds())
	entry.ProducerID = t.Producer.ID
	entry.ProducerEpoch = t.Producer.Epoch
	entry.StartTimestamp = -1
	if t.State == store.Ongoing {
		entry.StartTimestamp = t.ChangedAt.UnixMilli()
	}

	added = slices.DeleteFunc(added, func(p store.Staged) bool { return !c.sees(p.Topic) })
	*room -= len(added)
	for i, p := range added {
		if i == 0 || added[i-1].Topic != p.Topic {
			entry.Topics = append(entry.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: p.Topic})
		}
		last := &entry.Topics[len(entry.Topics)-1]
		last.Partitions = append(last.Partitions, p.Number)
	}
	return nil
}

func (h *transactionHandlers) describeProducers(ctx context.Context, c *call, request *kmsg.DescribeProducersRequest,
) kmsg.Response {
	var partitions []store.Partition
	for _, topic := range request.Topics {
		if !c.sees(topic.Topic) {
			continue
		}
		for _, number := range topic.Partitions {
			partitions = append(partitions, store.Partition{Topic: topic.Topic, Number: number})
		}
	}
	found, code := h.producersOf(ctx, c, partitions)

	response := request.ResponseKind().(*kmsg.DescribeProducersResponse)
	for _, topic := range request.Topics {
		code := code
		if !c.sees(topic.Topic) {
			code = kerr.TopicAuthorizationFailed.Code
		}

		entry := kmsg.DescribeProducersResponseTopic{Topic: topic.Topic}
		for _, number := range topic.Partitions {
			partition := store.Partition{Topic: topic.Topic, Number: number}
			result := found[partition]
			delete(found, partition) // naming a partition many times must not multiply the response
			result.Partition = number
			result.ErrorCode = cmp.Or(code, result.ErrorCode)
			entry.Partitions = append(entry.Partitions, result)
		}
		response.Topics = append(response.Topics, entry)
	}
	return response
}

// producersOf returns the partitions that have producers or an error, or else an error code for all.
func (h *transactionHandlers) producersOf(ctx context.Context, c *call, partitions []store.Partition,
) (map[store.Partition]kmsg.DescribeProducersResponseTopicPartition, int16) {
	if len(partitions) == 0 {
		return nil, 0
	}

	var writers []store.Writer
	unknown, err := h.unknownPartitions(ctx, c, partitions)
	if err == nil {
		known := slices.DeleteFunc(partitions, func(p store.Partition) bool { return unknown[p] })
		writers, err = h.service.Writers(ctx, c.tenant, known)
	}
	if err != nil {
		h.warn(c.transactionKey(""), err)
		return nil, kerr.NotLeaderForPartition.Code
	}

	found := map[store.Partition]kmsg.DescribeProducersResponseTopicPartition{}
	for partition := range unknown {
		found[partition] = kmsg.DescribeProducersResponseTopicPartition{ErrorCode: kerr.UnknownTopicOrPartition.Code}
	}
	for _, w := range writers {
		history := sequence.Decode(w.Batches, w.Epoch)
		producer := kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
			ProducerID: w.ID, ProducerEpoch: int32(w.Epoch), LastSequence: history.Last(),
			LastTimestamp: w.ChangedAt.UnixMilli(), CoordinatorEpoch: -1, CurrentTxnStartOffset: w.StartOffset,
		}
		result := found[w.Partition]
		result.ActiveProducers = append(result.ActiveProducers, producer)
		found[w.Partition] = result
	}
	return found, 0
}
