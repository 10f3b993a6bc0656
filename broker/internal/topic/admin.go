package topic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/manage"
	"waggle/broker/internal/options"
	"waggle/internal/domain/audit"
	"waggle/pg"
)

// MaxTopicPartitions is the highest keyPartitions.
const MaxTopicPartitions = options.MaxKeyPartitions

// ErrTopicExists refuses to create a topic whose name a queue already has.
var ErrTopicExists = errors.New("topic already exists")

// ErrTopicInUse refuses to remove the mark of a queue that has Kafka offsets or recent Kafka producers.
var ErrTopicInUse = errors.New("the queue is in use as a Kafka topic")

// errNotMarked rolls back the removal of a mark that does not exist.
var errNotMarked = errors.New("the queue is not marked")

// TopicRequest creates or changes a topic.
type TopicRequest struct {
	// Tenant owns the topic.
	Tenant uuid.UUID
	// Name is the queue's name.
	Name string
	// Change returns the options to set, given the current ones. It runs under the queue's lock, perhaps several times,
	// and its error is returned unchanged. Nil sets none.
	Change func(current contract.Options) (map[string]any, error)
	// ValidateOnly makes every check, and stores nothing.
	ValidateOnly bool
}

// TopicDefaults returns the options that a new topic starts with.
func (svc *Service) TopicDefaults() (contract.Options, error) {
	document, err := svc.newTopicDocument()
	if err != nil {
		return contract.Options{}, err
	}

	defaults, err := contract.ParseOptions(document)
	defaults.Storage = svc.catalog.DefaultStorage()
	return defaults, err
}

// CreateTopic creates a marked queue. Of racing calls, all but one return ErrTopicExists.
func (svc *Service) CreateTopic(ctx context.Context, req TopicRequest) (TopicDetails, error) {
	ctx = pg.OneHistory(ctx)
	if !contract.ValidName(req.Name) {
		return TopicDetails{}, contract.ErrName
	}

	existing, err := svc.catalog.Refresh(ctx, catalog.QueueKey{Tenant: req.Tenant, Name: req.Name})
	if err != nil {
		return TopicDetails{}, contract.MarkUnreachable(err)
	}
	if existing != nil {
		return TopicDetails{}, ErrTopicExists
	}
	if err := svc.limits.Admit(ctx, req.Tenant, pg.TenantCounts{Queues: 1}); err != nil {
		return TopicDetails{}, contract.MarkUnreachable(err)
	}

	return svc.writeTopic(ctx, req, func(_ []byte, created bool) ([]byte, error) {
		if !created {
			return nil, ErrTopicExists
		}
		return svc.newTopicDocument()
	})
}

// AlterTopic changes the options of a queue and marks it. It returns ErrUnknownTopic rather than create the queue.
func (svc *Service) AlterTopic(ctx context.Context, req TopicRequest) (TopicDetails, error) {
	ctx = pg.OneHistory(ctx)
	if !contract.ValidName(req.Name) {
		return TopicDetails{}, contract.ErrUnknownTopic
	}

	return svc.writeTopic(ctx, req, func(stored []byte, created bool) ([]byte, error) {
		if created {
			return nil, contract.ErrUnknownTopic
		}
		return stored, nil
	})
}

// DeleteTopic is DeleteQueue for a topic that has just been read. It spares a newer queue of the same name.
func (svc *Service) DeleteTopic(ctx context.Context, tenant uuid.UUID, topic TopicSummary) (existed bool, err error) {
	ctx = pg.OneHistory(ctx)
	id, valid := svc.ids.OpenQueue(topic.ID)
	if !valid || !contract.ValidName(topic.Name) {
		return false, nil
	}
	return svc.manage.DeleteQueueRow(ctx, tenant, topic.Name, id)
}

// UnmarkTopic removes the mark that UseTopic sets, and reports whether the queue had it. It may return
// ErrUnknownTopic or ErrTopicInUse. A client that still uses the queue marks it again.
func (svc *Service) UnmarkTopic(ctx context.Context, tenant uuid.UUID, name string) (removed bool, err error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), svc.timing.Database)
	defer cancel()
	if !contract.ValidName(name) {
		return false, contract.ErrUnknownTopic
	}

	unmark := func(tx pg.ConfigureTx, row pg.Queue, created bool) (_ pg.Queue, err error) {
		if created {
			return row, contract.ErrUnknownTopic
		}
		row.Options, err = withoutMark(ctx, tx, row.Options)
		return row, err
	}
	key := catalog.QueueKey{Tenant: tenant, Name: name}
	change := audit.Change{Tenant: tenant, Action: "queue.unmark", Queue: name}
	row, err := svc.db.ConfigureWith(audit.Attach(ctx, &change), catalog.NewRow(key), unmark)
	if errors.Is(err, errNotMarked) {
		return false, nil
	}
	if err != nil {
		return false, contract.MarkUnreachable(err)
	}

	svc.catalog.Invalidate(key)
	svc.dispatcher.Wakes().QueueChanged(key, row.Version)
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

	window := contract.Options(current).ProducerWindow()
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
func (svc *Service) writeTopic(ctx context.Context, req TopicRequest,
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
		if err := manage.CheckKeyPartitions(ctx, tx, before, row.Options); err != nil {
			return row, err
		}

		if req.ValidateOnly {
			if _, err := catalog.ChangeStorage(ctx, tx, before, row); err != nil {
				return row, err
			}
			validated = row
			return row, manage.ErrValidated
		}
		return row, nil
	}

	key := catalog.QueueKey{Tenant: req.Tenant, Name: req.Name}
	row, err := svc.manage.WriteQueue(ctx, catalog.NewRow(key), merge)
	if errors.Is(err, manage.ErrValidated) {
		return svc.topicDetails(validated), nil
	}
	if err != nil {
		return TopicDetails{}, contract.MarkUnreachable(err)
	}

	svc.catalog.Invalidate(key)
	svc.dispatcher.Wakes().QueueChanged(key, row.Version)
	return svc.topicDetails(row), nil
}

// apply returns the options document with the request's change and the marker.
func (req TopicRequest) apply(document []byte) ([]byte, error) {
	var changes map[string]any
	if req.Change != nil {
		current, err := contract.ParseOptions(document)
		if err != nil {
			return nil, err
		}
		changes, err = req.Change(current)
		if err != nil {
			return nil, err
		}
	}

	document, _, err := contract.MergeOptions(document, false, false, changes)
	if err != nil {
		return nil, err
	}

	var members map[string]any
	if err := json.Unmarshal(document, &members); err != nil {
		return nil, fmt.Errorf("read queue options: %w", err)
	}
	members[options.TopicMarker] = true
	for _, key := range []string{contract.TopicSettingsKey, contract.TopicReplicasKey} {
		if value, changed := changes[key]; changed {
			members[key] = value
		}
	}
	return json.Marshal(members)
}

// newTopicDocument returns the operator's defaults, with a default partition that Kafka clients can see.
func (svc *Service) newTopicDocument() ([]byte, error) {
	options := svc.catalog.Defaults().Under(map[string]any{options.DefaultPartitionOption: "0"})
	document, _, err := contract.MergeOptions([]byte("{}"), false, false, options)
	return document, err
}
