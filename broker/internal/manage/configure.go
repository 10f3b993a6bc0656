package manage

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/manage/store"
	"waggle/pg"
)

// Configure creates a queue or changes its options. They apply on every broker at once, because each append and claim
// checks their version.
func (svc *Service) Configure(ctx context.Context, req ConfigureRequest) (ConfigureAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()
	if !contract.ValidName(req.Queue) {
		return ConfigureAnswer{}, contract.ErrName
	}
	key := catalog.QueueKey{Tenant: req.Tenant, Name: req.Queue}
	if err := svc.admitConfigured(ctx, key); err != nil {
		return ConfigureAnswer{}, contract.MarkUnreachable(err)
	}
	ctx = pg.OneHistory(ctx)
	fresh := catalog.NewRow(key)
	fresh.Namespace, fresh.Task = "", ""
	var ignored []string
	var before []byte
	row, err := svc.WriteQueue(ctx, fresh, func(tx pg.ConfigureTx, stored pg.Queue, created bool) (pg.Queue, error) {
		if req.CreateOnly && !created {
			return stored, contract.ErrQueueExists
		}
		if req.IfVersion != 0 && (created || stored.Version != req.IfVersion) {
			return stored, contract.ErrVersionConflict
		}
		if req.Replace {
			stored.Namespace, stored.Task = "", ""
		}
		if req.Namespace != nil {
			stored.Namespace = contract.CleanText(*req.Namespace)
		}
		if req.Task != nil {
			stored.Task = contract.CleanText(*req.Task)
		}
		before = stored.Options
		var err error
		sent := req.Options
		if req.Replace && !created && !svc.replacesAll {
			sent = svc.catalog.Defaults().Protected(before, sent)
		}
		sent = svc.catalog.Defaults().For(sent, created, req.Replace)
		stored.Options, ignored, err = contract.MergeOptions(stored.Options, created, req.Replace, sent)
		if err != nil {
			return stored, err
		}
		if err := req.checkUnused(before, stored.Options); err != nil {
			return stored, err
		}
		if err := svc.checkKey(req, before, stored.Options); err != nil {
			return stored, err
		}
		return stored, CheckKeyPartitions(ctx, tx, before, stored.Options)
	})
	if err != nil {
		return ConfigureAnswer{}, contract.MarkUnreachable(err)
	}
	q := svc.catalog.Replace(pg.HistoryOf(ctx), row)
	svc.dispatcher.Wakes().QueueChanged(key, row.Version)
	return ConfigureAnswer{
		QueueID: q.WireID, Namespace: q.Namespace, Task: q.Task, Options: q.Options.Echo(), OptionsVersion: q.Version,
		Ignored: ignored, Warnings: optionWarnings(before, &q.Options, req.Options),
	}, nil
}

// admitConfigured counts a queue that a configure is about to make.
func (svc *Service) admitConfigured(ctx context.Context, key catalog.QueueKey) error {
	q, err := svc.catalog.Find(pg.InHistory(ctx, 0), key) // the caller does not rely on the row
	if err != nil || q != nil {
		return err
	}
	return svc.limits.Admit(ctx, key.Tenant, pg.TenantCounts{Queues: 1})
}

// DeleteQueue deletes a queue and its contents; the leader frees the space later. It first deletes the dead letters in
// batches, to keep the final transaction short, so a failure may leave the queue with fewer of them.
func (svc *Service) DeleteQueue(ctx context.Context, tenant uuid.UUID, name string) (existed bool, err error) {
	ctx = pg.OneHistory(ctx)
	if !contract.ValidName(name) {
		return false, nil
	}
	row, err := svc.currentRow(ctx, pg.QueueName{Tenant: tenant, Name: name})
	if err != nil {
		return false, err
	}
	return svc.DeleteQueueRow(ctx, tenant, name, row)
}

// DeleteQueueRow is DeleteQueue for the row with the ID only. It spares a newer queue of the same name.
func (svc *Service) DeleteQueueRow(
	ctx context.Context, tenant uuid.UUID, name string, only int64,
) (existed bool, err error) {
	letters := store.LetterDeletion{Queue: pg.QueueName{Tenant: tenant, Name: name}, Row: only}
	if _, err := svc.deleteDeadLetters(ctx, letters); err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	id, err := svc.db.DeleteQueueRow(ctx, pg.QueueName{Tenant: tenant, Name: name}, only)
	if err != nil {
		return false, contract.MarkUnreachable(err)
	}
	svc.catalog.Invalidate(catalog.QueueKey{Tenant: tenant, Name: name})
	if id == 0 {
		return false, nil
	}
	svc.dispatcher.QueueDeleted(id)
	svc.hints.Invalidate(tenant, name, 0)
	svc.cancelHeldTimers(ctx, pg.QueueName{Tenant: tenant, Name: name}, id)
	return true, nil
}

// ConfigureRequest creates a queue or changes its options. Options holds what the request sent: a nil value
// sets an option back to its default, an absent key keeps it. Replace sets the absent ones back too, unless that
// would turn encryption off, delete data sooner or let duplicates in.
type ConfigureRequest struct {
	Tenant    uuid.UUID
	Queue     string
	Namespace *string
	Task      *string
	Options   map[string]any
	Replace   bool
	// IfVersion, when not zero, makes the call fail with ErrVersionConflict unless the stored options have it.
	IfVersion int64
	// CreateOnly makes the call fail with ErrQueueExists instead of changing a queue.
	CreateOnly bool
	// RefuseUnused makes the call fail if it changes an option that exists only for Queen's configurations.
	RefuseUnused bool
	// RequireKey makes the call fail if it turns encryption on and this broker has no key.
	RequireKey bool
}

// ConfigureAnswer is the stored state after the call.
type ConfigureAnswer struct {
	QueueID   uuid.UUID
	Namespace string
	Task      string
	// Options holds every option key this build knows.
	Options        map[string]any
	OptionsVersion int64
	// Ignored lists sent keys that this build does not know.
	Ignored []string
	// Warnings name the options that have no effect, each with its remedy.
	Warnings []string
}

// ErrValidated rolls back a request that only validates.
var ErrValidated = errors.New("validated")

// cancelHeldTimers removes the delayed SQS messages of a queue that has just been deleted. No new ones can be stored.
// A failure does not undo the deletion: the leader drops the remaining timers when they are due.
func (svc *Service) cancelHeldTimers(ctx context.Context, name pg.QueueName, queue int64) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()

	if _, err := svc.db.CancelHeldTimers(ctx, name, queue); err != nil {
		svc.log.Warn("delayed messages of a deleted queue not cancelled",
			zap.String("code", "WG0957"), zap.String("queue", name.Name), zap.Error(err))
	}
}
