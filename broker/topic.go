package broker

import (
	"context"

	"github.com/google/uuid"

	"waggle/broker/internal/topic"
	"waggle/pg"
)

// TopicDefaults returns the options that a new topic starts with.
func (b *Broker) TopicDefaults() (Options, error) {
	return b.topics.TopicDefaults()
}

// CreateTopic creates a marked queue. Of racing calls, all but one return ErrTopicExists.
func (b *Broker) CreateTopic(ctx context.Context, req TopicRequest) (TopicDetails, error) {
	return b.topics.CreateTopic(ctx, req)
}

// AlterTopic changes the options of a queue and marks it. It returns ErrUnknownTopic rather than create the queue.
func (b *Broker) AlterTopic(ctx context.Context, req TopicRequest) (TopicDetails, error) {
	return b.topics.AlterTopic(ctx, req)
}

// DeleteTopic is DeleteQueue for a topic that has just been read. It spares a newer queue of the same name.
func (b *Broker) DeleteTopic(ctx context.Context, tenant uuid.UUID, topic TopicSummary) (existed bool, err error) {
	return b.topics.DeleteTopic(ctx, tenant, topic)
}

// UnmarkTopic removes the mark that UseTopic sets, and reports whether the queue had it. It may return
// ErrUnknownTopic or ErrTopicInUse. A client that still uses the queue marks it again.
func (b *Broker) UnmarkTopic(ctx context.Context, tenant uuid.UUID, name string) (removed bool, err error) {
	return b.topics.UnmarkTopic(ctx, tenant, name)
}

// Changed lists the partitions that were written since a time. Pass the result's Safe as the next Since.
func (b *Broker) Changed(ctx context.Context, tenant uuid.UUID, entries []ChangedEntry) (Changes, error) {
	return b.topics.Changed(ctx, tenant, entries)
}

// DeleteRecords removes the records of a partition below an offset, as retention would, and returns the new start of
// its log. The start never moves backwards. It returns ErrUnknownTopic or ErrOffsetOutOfRange, or a temporary error
// after which some of the records may be gone.
func (b *Broker) DeleteRecords(ctx context.Context, tenant uuid.UUID, at TopicPartition, offset int64) (int64, error) {
	return b.topics.DeleteRecords(ctx, tenant, at, offset)
}

// Fetch answers every entry. Records are in offset order without gaps, but for what retention or compaction
// took. The memory of the answer is shared with other readers; release must be called once it has been written.
// If every entry would get StorageError, Fetch fails instead, so that a reader of one partition cannot overlook it.
func (b *Broker) Fetch(ctx context.Context, req FetchRequest) (answers []Fetched, release func(), err error) {
	return b.topics.Fetch(ctx, req)
}

// AddTopicGroup creates what a Kafka group's cursors refer to: the topic's partitions with those numbers, and the
// group's row, which it does not register. Numbers that the topic does not have are ignored.
//
// It reads the queue again, and otherwise is like UseTopic. It may also return ErrLimit or ErrMessageDelivery.
func (b *Broker) AddTopicGroup(ctx context.Context, tenant uuid.UUID, name, group string, numbers []int32,
) (Topic, error) {
	return b.topics.AddTopicGroup(ctx, tenant, name, group, numbers)
}

// DeleteTopicGroup is DeleteGroup for Kafka clients: it keeps the positions that other protocols use, and their group.
// It reports whether it has deleted anything. The caller checks the grants.
func (b *Broker) DeleteTopicGroup(ctx context.Context, tenant uuid.UUID, name, group string) (bool, error) {
	return b.topics.DeleteTopicGroup(ctx, tenant, name, group)
}

// FindTopics returns those of the tenant's named queues that exist, by name.
func (b *Broker) FindTopics(ctx context.Context, tenant uuid.UUID, names []string) (map[string]TopicDetails, error) {
	return b.topics.FindTopics(ctx, tenant, names)
}

// FindTopicsByID returns those of the tenant's queues that have one of the opaque IDs, by ID.
func (b *Broker) FindTopicsByID(ctx context.Context, tenant uuid.UUID, ids []uuid.UUID,
) (map[uuid.UUID]TopicDetails, error) {
	return b.topics.FindTopicsByID(ctx, tenant, ids)
}

// ListTopics returns up to limit of the tenant's queues whose names Kafka allows. Marked queues come first.
func (b *Broker) ListTopics(ctx context.Context, tenant uuid.UUID, limit int) ([]TopicSummary, error) {
	return b.topics.ListTopics(ctx, tenant, limit)
}

// TopicOffsets answers each query at the same index, from the database. It marks no queue.
func (b *Broker) TopicOffsets(ctx context.Context, tenant uuid.UUID, queries []OffsetQuery) ([]TopicOffsets, error) {
	return b.topics.TopicOffsets(ctx, tenant, queries)
}

// UseTopic marks a queue as used through the Kafka protocol, and returns its ID and its number of partitions. From
// then on that number can only grow, and idle partitions are kept.
//
// It never creates a queue. The answer may come from the cache, but is read again unless it has more than partition
// partitions. It returns ErrUnknownTopic if there is no such queue or partition.
func (b *Broker) UseTopic(ctx context.Context, tenant uuid.UUID, name string, partition int) (Topic, error) {
	return b.topics.UseTopic(ctx, tenant, name, partition)
}

// PeekTopic is UseTopic for requests that must not mark the queue.
func (b *Broker) PeekTopic(ctx context.Context, tenant uuid.UUID, name string, partition int) (Topic, error) {
	return b.topics.PeekTopic(ctx, tenant, name, partition)
}

// TopicSettings returns Options.TopicSettings of a partition's queue, or ErrUnknownTopic. Unless reload is set, it
// answers from the cache if it can, without checking the partition.
func (b *Broker) TopicSettings(ctx context.Context, tenant uuid.UUID, at TopicPartition, reload bool) (string, error) {
	return b.topics.TopicSettings(ctx, tenant, at, reload)
}

// AnnounceProduced wakes the consumers of a partition on all brokers, and counts records that the caller has appended.
func (b *Broker) AnnounceProduced(tenant uuid.UUID, at TopicPartition, records int) {
	b.topics.AnnounceProduced(tenant, at, records)
}

// FetchTopics answers each entry at the same index. Unless it fails, the caller must call release once it has written
// the records.
func (b *Broker) FetchTopics(ctx context.Context, request TopicFetch) (logs []TopicLog, release func(), err error) {
	return b.topics.FetchTopics(ctx, request)
}

// FetchMemoryScarce reports whether a fetch is waiting for the memory that other fetches hold.
func (b *Broker) FetchMemoryScarce() bool {
	return b.topics.FetchMemoryScarce()
}

// Produce appends batches in one transaction, and returns their results at the same indexes. It marks the queue as
// UseTopic does. Calls are stored in order only if each waits for the one before it.
//
// An error applies to all batches. It is ErrUnknownTopic, or is classified by CauseOf. Nothing has been stored unless
// the outcome is unknown. ctx bounds the waits before the commit.
func (b *Broker) Produce(ctx context.Context, request ProduceRequest) ([]Produced, error) {
	return b.produces.Produce(ctx, request)
}

// EncodeProduce returns the segments of each batch as Produce would store them, and the history of their row IDs.
// The transaction that stores them must check the queue's version; after a mismatch, call HandleInvalidation.
// Its errors are those of Produce.
func (b *Broker) EncodeProduce(ctx context.Context, request ProduceRequest) ([][]pg.Append, pg.History, error) {
	return b.produces.EncodeProduce(ctx, request)
}

// DefaultTopicPartitions returns the keyPartitions of a queue whose stored options have none.
func DefaultTopicPartitions() int {
	return topic.DefaultTopicPartitions()
}
