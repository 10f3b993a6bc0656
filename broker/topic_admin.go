package broker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"waggle/broker/internal/options"
	"waggle/internal/domain/audit"
	"waggle/internal/storage/migration"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

// MaxTopicPartitions is the highest keyPartitions.
const MaxTopicPartitions = options.MaxKeyPartitions

// Besides options, TopicRequest.Change may return these keys. The broker only stores their values.
const (
	// TopicSettingsKey holds a map of strings, which Options.TopicSettings returns.
	TopicSettingsKey = "kafkaSettings"
	// TopicReplicasKey holds an int, which becomes TopicSummary.Replicas.
	TopicReplicasKey = "kafkaReplicas"
)

// TopicSettings returns the JSON text of the settings that Kafka clients have declared, or nothing.
func (o Options) TopicSettings() string { return (*options.Options)(&o).TopicSettings() }

// ErrTopicExists refuses to create a topic whose name a queue already has.
var ErrTopicExists = errors.New("topic already exists")

// ErrTopicInUse refuses to remove the mark of a queue that has Kafka offsets or recent Kafka producers.
var ErrTopicInUse = errors.New("the queue is in use as a Kafka topic")

// errNotMarked rolls back the removal of a mark that does not exist.
var errNotMarked = errors.New("the queue is not marked")

// errValidated rolls back a request that only validates.
var errValidated = errors.New("validated")

// TopicRequest creates or changes a topic.
type TopicRequest struct {
	// Tenant owns the topic.
	Tenant uuid.UUID
	// Name is the queue's name.
	Name string
	// Change returns the options to set, given the current ones. It runs under the queue's lock, perhaps several times,
	// and its error is returned unchanged. Nil sets none.
	Change func(current Options) (map[string]any, error)
	// ValidateOnly makes every check, and stores nothing.
	ValidateOnly bool
}

// TopicDefaults returns the options that a new topic starts with.
func (b *Broker) TopicDefaults() (Options, error) {
	document, err := b.newTopicDocument()
	if err != nil {
		return Options{}, err
	}

	defaults, err := ParseOptions(document)
	if b.config.QueueDefaults.isTiered() {
		defaults.Storage = objectref.StorageTiered
	}
	return defaults, err
}

// CreateTopic creates a marked queue. Of racing calls, all but one return ErrTopicExists.
func (b *Broker) CreateTopic(ctx context.Context, req TopicRequest) (TopicDetails, error) {
	ctx = pg.OneHistory(ctx)
	if !storableName(req.Name) {
		return TopicDetails{}, errName
	}

	existing, err := b.catalog.refresh(ctx, queueKey{req.Tenant, req.Name})
	if err != nil {
		return TopicDetails{}, unreachable(err)
	}
	if existing != nil {
		return TopicDetails{}, ErrTopicExists
	}
	if err := b.limits.Admit(ctx, req.Tenant, pg.TenantCounts{Queues: 1}); err != nil {
		return TopicDetails{}, unreachable(err)
	}

	return b.writeTopic(ctx, req, func(_ []byte, created bool) ([]byte, error) {
		if !created {
			return nil, ErrTopicExists
		}
		return b.newTopicDocument()
	})
}

// AlterTopic changes the options of a queue and marks it. It returns ErrUnknownTopic rather than create the queue.
func (b *Broker) AlterTopic(ctx context.Context, req TopicRequest) (TopicDetails, error) {
	ctx = pg.OneHistory(ctx)
	if !storableName(req.Name) {
		return TopicDetails{}, ErrUnknownTopic
	}

	return b.writeTopic(ctx, req, func(stored []byte, created bool) ([]byte, error) {
		if created {
			return nil, ErrUnknownTopic
		}
		return stored, nil
	})
}

// DeleteTopic is DeleteQueue for a topic that has just been read. It spares a newer queue of the same name.
func (b *Broker) DeleteTopic(ctx context.Context, tenant uuid.UUID, topic TopicSummary) (existed bool, err error) {
	ctx = pg.OneHistory(ctx)
	id, valid := b.ids.OpenQueue(topic.ID)
	if !valid || !storableName(topic.Name) {
		return false, nil
	}
	return b.deleteQueue(ctx, tenant, topic.Name, id)
}

// UnmarkTopic removes the mark that UseTopic sets, and reports whether the queue had it. It may return
// ErrUnknownTopic, ErrTopicInUse or ErrNotFinalized. A client that still uses the queue marks it again.
func (b *Broker) UnmarkTopic(ctx context.Context, tenant uuid.UUID, name string) (removed bool, err error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), dbTimeout)
	defer cancel()
	if !storableName(name) {
		return false, ErrUnknownTopic
	}
	err = b.db.RequireStep(ctx, migration.KafkaTransactions)
	if errors.Is(err, pg.ErrNotFinalized) {
		return false, optionNotFinalizedError("removing a Kafka mark")
	}
	if err != nil {
		return false, unreachable(err)
	}

	unmark := func(tx pg.ConfigureTx, row pg.Queue, created bool) (_ pg.Queue, err error) {
		if created {
			return row, ErrUnknownTopic
		}
		row.Options, err = withoutMark(ctx, tx, row.Options)
		return row, err
	}
	key := queueKey{tenant, name}
	change := audit.Change{Tenant: tenant, Action: "queue.unmark", Queue: name}
	row, err := b.db.ConfigureWith(audit.Attach(ctx, &change), newQueue(key), unmark)
	if errors.Is(err, errNotMarked) {
		return false, nil
	}
	if err != nil {
		return false, unreachable(err)
	}

	b.catalog.invalidate(key)
	b.watch.reconfigured(&tenant, name)
	b.hints.Invalidate(tenant, name, row.Version)
	return true, nil
}

// withoutMark returns the options document without the marker, unless Kafka clients depend on it.
func withoutMark(ctx context.Context, tx pg.ConfigureTx, document []byte) ([]byte, error) {
	current, err := options.Parse(document)
	if err != nil {
		return nil, err
	}
	if !current.Topic() {
		return nil, errNotMarked
	}

	window := Options(current).ProducerWindow()
	group, produced, err := tx.KafkaUsers(ctx, current.KeyPartitions, window)
	switch {
	case err != nil:
		return nil, err
	case group != "":
		return nil, fmt.Errorf("%w: group %q has Kafka offsets; delete them with a Kafka admin client, "+
			"which keeps the positions of other consumers", ErrTopicInUse, group)
	case produced:
		return nil, fmt.Errorf("%w: it has recent records with producer timestamps, or an open transaction; "+
			"stop its Kafka producers and wait %s", ErrTopicInUse, window)
	}

	var members map[string]json.RawMessage
	if err := json.Unmarshal(document, &members); err != nil {
		return nil, fmt.Errorf("read queue options: %w", err)
	}
	delete(members, options.TopicMarker)
	return json.Marshal(members)
}

// writeTopic applies a request to the options document that base returns, in one transaction.
func (b *Broker) writeTopic(ctx context.Context, req TopicRequest,
	base func(stored []byte, created bool) ([]byte, error),
) (TopicDetails, error) {
	var validated pg.Queue
	merge := func(tx pg.ConfigureTx, row pg.Queue, created bool) (pg.Queue, error) {
		before, err := base(row.Options, created)
		if err != nil {
			return row, err
		}
		row.Options, err = req.apply(before)
		if err != nil {
			return row, err
		}
		if err := checkKeyPartitions(ctx, tx, before, row.Options); err != nil {
			return row, err
		}

		if req.ValidateOnly {
			if _, err := changeStorage(ctx, tx, before, row); err != nil {
				return row, err
			}
			validated = row
			return row, errValidated
		}
		return row, nil
	}

	key := queueKey{req.Tenant, req.Name}
	row, err := b.writeQueue(ctx, newQueue(key), merge)
	if errors.Is(err, errValidated) {
		return b.topicDetails(validated), nil
	}
	if err != nil {
		return TopicDetails{}, unreachable(err)
	}

	b.catalog.invalidate(key)
	b.watch.reconfigured(&req.Tenant, req.Name)
	b.hints.Invalidate(req.Tenant, req.Name, row.Version)
	return b.topicDetails(row), nil
}

// apply returns the options document with the request's change and the marker.
func (req TopicRequest) apply(document []byte) ([]byte, error) {
	var changes map[string]any
	if req.Change != nil {
		current, err := ParseOptions(document)
		if err != nil {
			return nil, err
		}
		changes, err = req.Change(current)
		if err != nil {
			return nil, err
		}
	}

	document, _, err := mergeOptions(document, false, false, changes)
	if err != nil {
		return nil, err
	}

	var members map[string]any
	if err := json.Unmarshal(document, &members); err != nil {
		return nil, fmt.Errorf("read queue options: %w", err)
	}
	members[options.TopicMarker] = true
	for _, key := range []string{TopicSettingsKey, TopicReplicasKey} {
		if value, changed := changes[key]; changed {
			members[key] = value
		}
	}
	return json.Marshal(members)
}

// newTopicDocument returns the operator's defaults, with a default partition that Kafka clients can see.
func (b *Broker) newTopicDocument() ([]byte, error) {
	options := b.config.QueueDefaults.values().Under(map[string]any{options.DefaultPartitionOption: "0"})
	document, _, err := mergeOptions([]byte("{}"), false, false, options)
	return document, err
}
