package topic

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/topic/store"
	"waggle/pg"
)

// errTopicReplaced is temporary: the next request finds the new queue.
var errTopicReplaced = errors.New("the topic was deleted and created again during the request")

// TopicPartition names a partition as the Kafka protocol does.
type TopicPartition struct {
	// Topic is the name of a queue.
	Topic string
	// Partition is a number below the queue's keyPartitions.
	Partition int
}

func (p TopicPartition) logName(tenant uuid.UUID) pg.LogName {
	return pg.LogName{Tenant: tenant, Queue: p.Topic, Partition: strconv.Itoa(p.Partition)}
}

// OffsetQuery asks for the ends of a partition.
type OffsetQuery struct {
	TopicPartition
	// Since, unless it is zero, also asks for the first offset that was appended at or after it.
	Since time.Time
}

// TopicOffsets answers an OffsetQuery.
type TopicOffsets struct {
	// Err is ErrUnknownTopic or a temporary failure. The other fields are then meaningless.
	Err error
	// Start is the lowest retained offset, and High the offset of the next record.
	Start, High int64
	// Found is the offset for Since, and FoundAt when it was appended. FoundAt is zero if there is none.
	Found   int64
	FoundAt time.Time
}

// TopicOffsets answers each query at the same index, from the database. It marks no queue.
func (svc *Service) TopicOffsets(ctx context.Context, tenant uuid.UUID, queries []OffsetQuery) ([]TopicOffsets, error) {
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()

	return pg.Reloaded(ctx, svc.db, func(ctx context.Context) ([]TopicOffsets, error) {
		return svc.topicOffsets(ctx, tenant, queries)
	})
}

func (svc *Service) topicOffsets(ctx context.Context, tenant uuid.UUID, queries []OffsetQuery) ([]TopicOffsets, error) {
	partitions := make([]TopicPartition, len(queries))
	for i := range queries {
		partitions[i] = queries[i].TopicPartition
	}
	known, err := svc.lookUpTopics(ctx, svc.PeekTopic, tenant, partitions)
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	states, err := svc.logs.Ends(ctx, known.names)
	if err != nil {
		return nil, contract.ReadFailure(err)
	}

	answers := make([]TopicOffsets, len(queries))
	for i := range answers {
		answers[i].Err = contract.ErrUnknownTopic
	}
	var timed []*TopicOffsets
	var ids []int64
	var times []time.Time
	for k, i := range known.indexes {
		state := states[k]
		answers[i] = TopicOffsets{Err: svc.checkTopic(known, k, state), Start: state.Start, High: state.High}
		if answers[i].Err == nil && !queries[i].Since.IsZero() {
			timed = append(timed, &answers[i])
			ids = append(ids, state.Partition)
			times = append(times, queries[i].Since)
		}
	}
	if len(timed) == 0 {
		return answers, nil
	}

	found, err := store.OffsetsAt(ctx, svc.db, ids, times)
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	for _, f := range found {
		timed[f.Index].Found, timed[f.Index].FoundAt = f.Offset, f.CreatedAt
	}
	return answers, nil
}

// knownPartitions lists the partitions of a request that exist according to the catalog.
type knownPartitions struct {
	// indexes are positions in the request.
	indexes []int
	names   []pg.LogName
	queues  []int64
}

// lookUpTopics calls lookup for each topic, at most twice however many of its partitions are unknown.
func (svc *Service) lookUpTopics(ctx context.Context, lookup TopicLookup, tenant uuid.UUID, list []TopicPartition,
) (knownPartitions, error) {
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()

	highest := map[string]int{}
	for _, p := range list {
		highest[p.Topic] = max(highest[p.Topic], p.Partition)
	}

	topics := make(map[string]Topic, len(highest))
	for name, partition := range highest {
		topic, err := lookup(ctx, tenant, name, partition)
		if errors.Is(err, contract.ErrUnknownTopic) && partition > 0 {
			topic, err = lookup(ctx, tenant, name, 0)
		}
		if err != nil && !errors.Is(err, contract.ErrUnknownTopic) {
			return knownPartitions{}, err
		}
		topics[name] = topic
	}

	var known knownPartitions
	for i, p := range list {
		topic := topics[p.Topic]
		if p.Partition >= 0 && p.Partition < topic.Partitions {
			known.indexes = append(known.indexes, i)
			known.names = append(known.names, p.logName(tenant))
			known.queues = append(known.queues, topic.QueueID)
		}
	}
	return known, nil
}

// checkTopic compares the queue that the database found for the k-th known partition with that of the catalog.
func (svc *Service) checkTopic(known knownPartitions, k int, state pg.LogState) error {
	if state.Queue == known.queues[k] {
		return nil
	}

	svc.catalog.Invalidate(catalog.QueueKey{Tenant: known.names[k].Tenant, Name: known.names[k].Queue})
	if state.Queue == 0 {
		return contract.ErrUnknownTopic
	}
	return errTopicReplaced
}
