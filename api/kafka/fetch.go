package kafka

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/api/kafka/fetchbatch"
	"waggle/api/kafka/leaderepoch"
	"waggle/broker"
	"waggle/internal/domain/grant"
)

const (
	// maxReadPartitions bounds the partitions of one Fetch or ListOffsets request.
	maxReadPartitions = 32768
	// fetchStorageErrorFrom is the first Fetch version that knows KAFKA_STORAGE_ERROR.
	fetchStorageErrorFrom = 6
	fetchReadCommitted    = 1
)

var fetchEncoders = sync.Pool{New: func() any { return new(fetchbatch.Encoder) }}

// fetchAPI declares Fetch, whose memory is held until its response has been written.
func (s *Server) fetchAPI() api {
	start := func(ctx context.Context, c *call, request kmsg.Request) pending {
		return func() reply { return s.fetch(ctx, c, request.(*kmsg.FetchRequest)) }
	}
	return api{key: kmsg.Fetch, min: 0, max: 12, start: start}
}

// fetchSlot pairs a partition of the request with its place in the response.
type fetchSlot struct {
	entry broker.TopicFetchEntry
	// epoch is the leader epoch that the client takes for the current one.
	epoch  int32
	answer *kmsg.FetchResponseTopicPartition
}

func (s *Server) fetch(ctx context.Context, c *call, request *kmsg.FetchRequest) reply {
	response := request.ResponseKind().(*kmsg.FetchResponse)
	if request.Version >= 7 && request.SessionEpoch > 0 {
		// An incremental fetch. Session ID 0 in every response tells clients not to send one.
		response.ErrorCode = kerr.FetchSessionIDNotFound.Code
		return reply{response: response}
	}

	slots, forbidden := fetchSlots(c, request, response)
	refuse := func(code int16) reply {
		for _, slot := range slots {
			slot.answer.ErrorCode = code
		}
		return reply{response: response}
	}
	if forbidden && len(slots) == 0 {
		return reply{response: response}
	}
	if len(slots) > maxReadPartitions {
		return refuse(kerr.InvalidRequest.Code)
	}

	// Partitions are served in order until the response is full. A new order for each request starves none.
	rand.Shuffle(len(slots), func(i, j int) { slots[i], slots[j] = slots[j], slots[i] })
	read := broker.TopicFetch{
		Tenant:   c.tenant,
		Entries:  make([]broker.TopicFetchEntry, len(slots)),
		MaxBytes: min(int(request.MaxBytes), broker.MaxTopicFetchBytes),
		MinBytes: int(request.MinBytes),
		MaxWait:  time.Duration(request.MaxWaitMillis) * time.Millisecond,
	}
	if forbidden {
		read.MaxWait = 0
	}
	for i, slot := range slots {
		read.Entries[i] = slot.entry
	}
	logs, epochs, release, err := s.fetchLogs(ctx, c, read, slots)
	if err != nil {
		s.log.Debug("kafka fetch failed", zap.Error(err))
		return refuse(kerr.NotLeaderForPartition.Code)
	}

	encoder := fetchEncoders.Get().(*fetchbatch.Encoder)
	now := time.Now()
	for i, slot := range slots {
		slot.epoch = c.conn.epochs.ForFetch(slot.entry.TopicPartition, slot.epoch, epochs, now)
		slot.fill(&logs[i], epochs, encoder, read.MaxBytes, request.Version)
		if !errors.Is(logs[i].Err, broker.ErrUnknownTopic) {
			c.conn.epochs.Fetched(slot.entry.TopicPartition, epochs, now)
		}
	}
	return reply{response: response, scarce: s.env.Broker.FetchMemoryScarce, release: func() {
		if encoder.Len() <= broker.MaxTopicFetchBytes {
			encoder.Reset()
			fetchEncoders.Put(encoder)
		}
		release()
	}}
}

// fetchLogs also returns the epochs after the read, which may have waited through a failover.
func (s *Server) fetchLogs(ctx context.Context, c *call, read broker.TopicFetch, slots []fetchSlot,
) (logs []broker.TopicLog, epochs leaderepoch.Epochs, release func(), err error) {
	named := leaderepoch.None
	for _, slot := range slots {
		named = max(named, slot.epoch)
	}
	epochs, err = s.epochs.Get(ctx, named)
	if err != nil {
		return nil, nil, nil, err
	}

	now := time.Now()
	isRefused := func(slot fetchSlot) bool {
		return epochs.Check(c.conn.epochs.ForFetch(slot.entry.TopicPartition, slot.epoch, epochs, now)) != 0
	}
	if slices.ContainsFunc(slots, isRefused) {
		read.MaxWait = 0
	}

	logs, release, err = s.env.Broker.FetchTopics(ctx, read)
	if err != nil {
		return nil, nil, nil, err
	}

	epochs, err = s.epochs.Get(ctx, leaderepoch.None)
	if err != nil {
		release()
		return nil, nil, nil, err
	}
	return logs, epochs, release, nil
}

// fetchSlots lays out the response in the order of the request. A repeated partition is answered once.
// One that the sender may not read is refused and gets no slot. forbidden says that there is such a partition.
func fetchSlots(c *call, request *kmsg.FetchRequest, response *kmsg.FetchResponse) (slots []fetchSlot, forbidden bool) {
	seen := map[broker.TopicPartition]bool{}
	for _, topic := range request.Topics {
		allowed := c.allows(auth.ReadOnly, grant.ToFetch(topic.Topic))
		answers := kmsg.NewFetchResponseTopic()
		answers.Topic = topic.Topic
		answers.Partitions = make([]kmsg.FetchResponseTopicPartition, 0, len(topic.Partitions))

		for _, partition := range topic.Partitions {
			name := broker.TopicPartition{Topic: topic.Topic, Partition: int(partition.Partition)}
			if seen[name] {
				continue
			}
			seen[name] = true

			answer := kmsg.NewFetchResponseTopicPartition()
			answer.Partition = partition.Partition
			answer.HighWatermark = -1
			answer.RecordBatches = []byte{}
			if request.IsolationLevel == fetchReadCommitted {
				answer.AbortedTransactions = []kmsg.FetchResponseTopicPartitionAbortedTransaction{}
			}
			answers.Partitions = append(answers.Partitions, answer)

			slot := fetchSlot{answer: &answers.Partitions[len(answers.Partitions)-1]}
			if !allowed {
				slot.answer.ErrorCode = kerr.TopicAuthorizationFailed.Code
				forbidden = true
				continue
			}
			slot.entry.TopicPartition = readablePartition(topic.Topic, partition.Partition)
			slot.epoch = partition.CurrentLeaderEpoch
			slot.entry.Offset = partition.FetchOffset
			slot.entry.MaxBytes = int(partition.PartitionMaxBytes)
			slots = append(slots, slot)
		}
		if len(answers.Partitions) > 0 {
			response.Topics = append(response.Topics, answers)
		}
	}
	return slots, forbidden
}

// fill answers one partition. The response's first record is sent even if it exceeds the limits.
func (slot fetchSlot) fill(
	log *broker.TopicLog, epochs leaderepoch.Epochs, encoder *fetchbatch.Encoder, maxBytes int, version int16,
) {
	answer := slot.answer
	answer.ErrorCode = epochErrorCode(epochs, slot.epoch, log.Err)
	if errors.Is(log.Err, broker.ErrUnreadable) && version >= fetchStorageErrorFrom {
		answer.ErrorCode = kerr.KafkaStorageError.Code
	}
	if answer.ErrorCode != 0 {
		return
	}

	answer.HighWatermark = log.High
	answer.LastStableOffset = log.High
	answer.LogStartOffset = log.Start

	epoch := epochs.Cut(log)
	limit := min(slot.entry.MaxBytes, maxBytes-encoder.Len())
	switch {
	case version < fetchbatch.BatchesFrom:
		answer.RecordBatches = encoder.Messages(log, limit, version)
	case len(log.Runs) > 0:
		answer.RecordBatches = encoder.Records(log, limit, epoch)
	case log.Next > slot.entry.Offset:
		answer.RecordBatches = encoder.Gap(slot.entry.Offset, log.Next, version, epoch)
	}
}

// readablePartition names a partition for the broker. A queue that is hidden from Kafka gets one that never exists.
func readablePartition(topic string, partition int32) broker.TopicPartition {
	if !validTopic(topic) {
		return broker.TopicPartition{Partition: -1}
	}
	return broker.TopicPartition{Topic: topic, Partition: int(partition)}
}

// readErrorCode returns the code for a partition's error. Clients retry whatever is not known to be permanent.
func readErrorCode(err error) int16 {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, broker.ErrUnknownTopic):
		return kerr.UnknownTopicOrPartition.Code
	case errors.Is(err, broker.ErrOffsetOutOfRange):
		return kerr.OffsetOutOfRange.Code
	default:
		return kerr.NotLeaderForPartition.Code
	}
}
