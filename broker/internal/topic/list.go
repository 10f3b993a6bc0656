package topic

import (
	"context"

	"github.com/google/uuid"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/options"
	"waggle/broker/internal/topic/store"
	"waggle/pg"
)

// The functions of this file read the database, never the cache: without the mesh, nothing tells a broker that a cached
// queue has changed or is gone. They do not mark queues.

// TopicSummary is what Kafka clients learn of a queue from Metadata.
type TopicSummary struct {
	// Name is the queue's name.
	Name string
	// ID is the queue's opaque ID.
	ID uuid.UUID
	// Partitions is the queue's keyPartitions.
	Partitions int
	// Marked says that the queue has been used through the Kafka protocol.
	Marked bool
	// Replicas is the declared replication factor, or 1. It has no effect.
	Replicas int
}

// TopicDetails is a topic with its queue's options.
type TopicDetails struct {
	TopicSummary
	// Options has defaults for what was never set.
	Options contract.Options
}

// FindTopics returns those of the tenant's named queues that exist, by name.
func (svc *Service) FindTopics(ctx context.Context, tenant uuid.UUID, names []string) (map[string]TopicDetails, error) {
	var wanted []pg.QueueName
	for _, name := range names {
		if contract.ValidName(name) {
			wanted = append(wanted, pg.QueueName{Tenant: tenant, Name: name})
		}
	}
	if len(wanted) == 0 {
		return nil, nil
	}

	rows, err := svc.db.FindQueues(ctx, wanted)
	if err != nil {
		return nil, contract.MarkUnreachable(err)
	}

	topics := make(map[string]TopicDetails, len(rows))
	for _, row := range rows {
		topics[row.Name] = svc.topicDetails(row)
	}
	return topics, nil
}

// FindTopicsByID returns those of the tenant's queues that have one of the opaque IDs, by ID.
func (svc *Service) FindTopicsByID(ctx context.Context, tenant uuid.UUID, ids []uuid.UUID,
) (map[uuid.UUID]TopicDetails, error) {
	var wanted []int64
	for _, id := range ids {
		if rowID, valid := svc.ids.OpenQueue(id); valid {
			wanted = append(wanted, rowID)
		}
	}
	if len(wanted) == 0 {
		return nil, nil
	}

	rows, err := svc.db.QueuesByID(ctx, wanted)
	if err != nil {
		return nil, contract.MarkUnreachable(err)
	}

	topics := make(map[uuid.UUID]TopicDetails, len(rows))
	for _, row := range rows {
		if row.Tenant == tenant {
			topic := svc.topicDetails(row)
			topics[topic.ID] = topic
		}
	}
	return topics, nil
}

// ListTopics returns up to limit of the tenant's queues whose names Kafka allows. Marked queues come first.
func (svc *Service) ListTopics(ctx context.Context, tenant uuid.UUID, limit int) ([]TopicSummary, error) {
	rows, err := store.ListTopics(ctx, svc.db, tenant, limit)
	if err != nil {
		return nil, contract.MarkUnreachable(err)
	}

	topics := make([]TopicSummary, len(rows))
	for i, row := range rows {
		topics[i] = svc.topicDetails(pg.Queue{ID: row.ID, Name: row.Name, Options: row.Options}).TopicSummary
		topics[i].Marked = row.Marked
	}
	return topics, nil
}

func (svc *Service) topicDetails(row pg.Queue) TopicDetails {
	options, _ := options.Parse(row.Options) // unreadable options count as defaults, as in the catalog
	summary := TopicSummary{
		Name:       row.Name,
		ID:         svc.ids.Queue(row.ID),
		Partitions: options.KeyPartitions,
		Marked:     options.Topic(),
		Replicas:   options.TopicReplicas(),
	}
	return TopicDetails{TopicSummary: summary, Options: contract.Options(options)}
}
