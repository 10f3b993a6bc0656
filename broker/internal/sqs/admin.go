package sqs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/options"
	"waggle/pg"
)

// sqsMember is where a queue's stored options keep the settings that only the SQS protocol uses.
const sqsMember = "sqs"

// errSQSQueueExists rolls back the creation of a queue that another request has just created.
var errSQSQueueExists = errors.New("queue already exists")

// SQSChange is what an SQS action stores in a queue's options.
type SQSChange struct {
	// Options are merged as by Configure.
	Options map[string]any
	// Settings replaces the object "sqs".
	Settings json.RawMessage
}

// EverCompacted reports whether compaction may have left gaps in the queue's log.
func (q SQSQueue) EverCompacted() bool { return q.queue.Options.EverCompacted() }

// CreateSQSQueue creates a queue with the operator's defaults and the change, and registers SQSGroup in the given
// mode. If the queue exists, it changes nothing and returns false.
func (svc *Service) CreateSQSQueue(
	ctx context.Context, tenant uuid.UUID, name string, change SQSChange, mode contract.Delivery,
) (created bool, err error) {
	if !contract.ValidName(name) {
		return false, contract.ErrName
	}

	// As for a topic, the default partition is one that Kafka clients can see.
	options := map[string]any{options.DefaultPartitionOption: "0"}
	maps.Copy(options, change.Options)
	change.Options = svc.catalog.Defaults().Under(options)
	document, err := change.apply([]byte("{}"))
	if err != nil {
		return false, err
	}

	ctx, cancel := context.WithTimeout(ctx, svc.timing.Register)
	defer cancel()
	if err := svc.limits.Admit(ctx, tenant, pg.TenantCounts{Queues: 1, Groups: 1}); err != nil {
		return false, contract.MarkUnreachable(err)
	}

	q, err := svc.writeSQSQueue(ctx, catalog.QueueKey{Tenant: tenant, Name: name},
		func(_ pg.Queue, created bool) ([]byte, error) {
			if !created {
				return nil, errSQSQueueExists
			}
			return document, nil
		})
	if errors.Is(err, errSQSQueueExists) {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	err = svc.chooseSQSMode(ctx, q, mode)
	if errors.Is(err, contract.ErrUnknownQueue) {
		return true, nil // it has been deleted since
	}
	return true, err
}

// AlterSQSQueue changes a queue. It returns ErrUnknownQueue rather than create one. The function gets the current
// options and the text of the object "sqs". It runs under the queue's lock, perhaps several times, and its error is
// returned unchanged.
func (svc *Service) AlterSQSQueue(ctx context.Context, tenant uuid.UUID, name string,
	edit func(options contract.Options, settings string) (SQSChange, error),
) error {
	if !contract.ValidName(name) {
		return contract.ErrUnknownQueue
	}

	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()
	_, err := svc.writeSQSQueue(ctx, catalog.QueueKey{Tenant: tenant, Name: name},
		func(row pg.Queue, created bool) ([]byte, error) {
			if created {
				return nil, contract.ErrUnknownQueue
			}

			current, err := options.Parse(row.Options)
			if err != nil {
				return nil, err
			}
			change, err := edit(contract.Options(current), current.SQS())
			if err != nil {
				return nil, err
			}
			return change.apply(row.Options)
		})
	return err
}

// RegisterSQSGroup registers SQSGroup from the oldest message. A group that already has a mode keeps it.
func (svc *Service) RegisterSQSGroup(ctx context.Context, q SQSQueue, mode contract.Delivery) error {
	ctx, cancel := context.WithTimeout(pg.InHistory(ctx, q.History()), svc.timing.Register)
	defer cancel()

	group, found, err := svc.db.FindGroup(ctx, q.ID(), contract.SQSGroup)
	if err != nil {
		return contract.MarkUnreachable(err)
	}
	if group.Registered && group.Settings.Delivery != pg.DeliveryUnset {
		return nil
	}

	if !found {
		if err := svc.limits.Admit(ctx, q.Tenant(), pg.TenantCounts{Groups: 1}); err != nil {
			return contract.MarkUnreachable(err)
		}
	}
	return svc.chooseSQSMode(ctx, q.queue, mode)
}

// PurgeSQSQueue registers SQSGroup like RegisterSQSGroup, and moves it past all messages, including leased ones.
// Their deduplication IDs can be used again. It returns ErrUnknownQueue if the queue has been deleted, even if a newer
// one has its name.
func (svc *Service) PurgeSQSQueue(ctx context.Context, q SQSQueue, mode contract.Delivery) error {
	if err := svc.RegisterSQSGroup(ctx, q, mode); err != nil {
		return err
	}
	return svc.manage.PurgeSQSGroup(ctx, q.queue)
}

func (svc *Service) chooseSQSMode(ctx context.Context, q *catalog.Queue, mode contract.Delivery) error {
	ctx = pg.InHistory(ctx, q.History)
	err := svc.slots.ForQueue(ctx, q.Activity, func() error {
		_, err := svc.pops.ChooseMode(ctx, q, contract.SQSGroup, mode, pg.Start{Mode: pg.StartAll})
		return err
	})
	if errors.Is(err, pg.ErrNoQueue) {
		return contract.ErrUnknownQueue
	}
	return contract.MarkUnreachable(err)
}

// writeSQSQueue stores the options that document returns, in one transaction, and tells the peers.
func (svc *Service) writeSQSQueue(ctx context.Context, key catalog.QueueKey,
	document func(row pg.Queue, created bool) ([]byte, error),
) (*catalog.Queue, error) {
	ctx = pg.OneHistory(ctx)
	merge := func(_ pg.ConfigureTx, row pg.Queue, created bool) (_ pg.Queue, err error) {
		row.Options, err = document(row, created)
		return row, err
	}
	row, err := svc.manage.WriteQueue(ctx, catalog.NewRow(key), merge)
	if err != nil {
		return nil, contract.MarkUnreachable(err)
	}

	q := svc.catalog.Replace(pg.HistoryOf(ctx), row)
	svc.dispatcher.Wakes().QueueChanged(key, row.Version)
	return q, nil
}

// apply returns the options document with the change.
func (c SQSChange) apply(document []byte) ([]byte, error) {
	document, _, err := contract.MergeOptions(document, false, false, c.Options)
	if err != nil {
		return nil, err
	}

	var members map[string]json.RawMessage
	if err := json.Unmarshal(document, &members); err != nil {
		return nil, fmt.Errorf("read queue options: %w", err)
	}
	members[sqsMember] = c.Settings
	return json.Marshal(members)
}
