package broker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/options"
	"waggle/pg"
)

// sqsMember is where a queue's stored options keep the settings that only the SQS protocol uses.
const sqsMember = "sqs"

// sqsFIFOSuffix ends the names of the queues in which SQS sends are deduplicated.
const sqsFIFOSuffix = ".fifo"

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
func (q SQSQueue) EverCompacted() bool { return q.queue.options.EverCompacted() }

// CreateSQSQueue creates a queue with the operator's defaults and the change, and registers SQSGroup in the given
// mode. If the queue exists, it changes nothing and returns false.
func (b *Broker) CreateSQSQueue(ctx context.Context, tenant uuid.UUID, name string, change SQSChange, mode Delivery,
) (created bool, err error) {
	if !storableName(name) {
		return false, errName
	}

	// As for a topic, the default partition is one that Kafka clients can see.
	options := map[string]any{options.DefaultPartitionOption: "0"}
	maps.Copy(options, change.Options)
	change.Options = b.config.QueueDefaults.values().Under(options)
	document, err := change.apply([]byte("{}"))
	if err != nil {
		return false, err
	}

	ctx, cancel := context.WithTimeout(ctx, registerTimeout)
	defer cancel()
	if err := b.limits.Admit(ctx, tenant, pg.TenantCounts{Queues: 1, Groups: 1}); err != nil {
		return false, unreachable(err)
	}

	q, err := b.writeSQSQueue(ctx, queueKey{tenant, name}, func(_ pg.Queue, created bool) ([]byte, error) {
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

	err = b.chooseSQSMode(ctx, q, mode)
	if errors.Is(err, ErrUnknownQueue) {
		return true, nil // it has been deleted since
	}
	return true, err
}

// AlterSQSQueue changes a queue. It returns ErrUnknownQueue rather than create one. The function gets the current
// options and the text of the object "sqs". It runs under the queue's lock, perhaps several times, and its error is
// returned unchanged.
func (b *Broker) AlterSQSQueue(ctx context.Context, tenant uuid.UUID, name string,
	edit func(options Options, settings string) (SQSChange, error),
) error {
	if !storableName(name) {
		return ErrUnknownQueue
	}

	ctx, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()
	_, err := b.writeSQSQueue(ctx, queueKey{tenant, name}, func(row pg.Queue, created bool) ([]byte, error) {
		if created {
			return nil, ErrUnknownQueue
		}

		current, err := options.Parse(row.Options)
		if err != nil {
			return nil, err
		}
		change, err := edit(Options(current), current.SQS())
		if err != nil {
			return nil, err
		}
		return change.apply(row.Options)
	})
	return err
}

// RegisterSQSGroup registers SQSGroup from the oldest message. A group that already has a mode keeps it.
func (b *Broker) RegisterSQSGroup(ctx context.Context, q SQSQueue, mode Delivery) error {
	ctx, cancel := context.WithTimeout(pg.InHistory(ctx, q.History()), registerTimeout)
	defer cancel()

	group, found, err := b.db.FindGroup(ctx, q.ID(), SQSGroup)
	if err != nil {
		return unreachable(err)
	}
	if group.Registered && group.Settings.Delivery != pg.DeliveryUnset {
		return nil
	}

	if !found {
		if err := b.limits.Admit(ctx, q.Tenant(), pg.TenantCounts{Groups: 1}); err != nil {
			return unreachable(err)
		}
	}
	return b.chooseSQSMode(ctx, q.queue, mode)
}

// PurgeSQSQueue registers SQSGroup like RegisterSQSGroup, and moves it past all messages, including leased ones.
// Their deduplication IDs can be used again. It returns ErrUnknownQueue if the queue has been deleted, even if a newer
// one has its name.
func (b *Broker) PurgeSQSQueue(ctx context.Context, q SQSQueue, mode Delivery) error {
	if err := b.RegisterSQSGroup(ctx, q, mode); err != nil {
		return err
	}
	return b.seekSQSToEnd(ctx, q)
}

func (b *Broker) seekSQSToEnd(ctx context.Context, q SQSQueue) error {
	ctx, cancel := context.WithTimeout(pg.InHistory(ctx, q.History()), groupTimeout)
	defer cancel()

	name := pg.QueueName{Tenant: q.Tenant(), Name: q.Name()}
	seek := pg.Seek{Queue: name, QueueID: q.ID(), Group: SQSGroup, ToEnd: true, Purges: true}
	moved, err := b.db.SeekGroup(ctx, seek, pg.SeekPageSize)
	if moved.Cursors > 0 { // some may have been moved before a failure
		b.cursorsMoved(q.Tenant(), q.Name(), SQSGroup, moved, false)
		err = errors.Join(err, b.forgetSkippedSends(ctx, seek, moved.Queue))
	}

	switch {
	case errors.Is(err, pg.ErrNoPartition):
		return nil
	case errors.Is(err, pg.ErrNoQueue):
		return ErrUnknownQueue
	default:
		return unreachable(err)
	}
}

// forgetSkippedSends runs forgetSQSSends for the messages that a seek of all of SQSGroup has passed. A seek of one
// partition counts as deleting them instead, because the other partitions still hold their messages. So does a seek to
// an offset: `waggle copy` passes settled messages that way.
func (b *Broker) forgetSkippedSends(ctx context.Context, seek pg.Seek, queueID int64) error {
	if seek.Group != SQSGroup || seek.Partition != nil || seek.Offset != nil {
		return nil
	}

	var before *time.Time
	if !seek.ToEnd {
		before = &seek.At
	}
	return b.forgetSQSSends(ctx, queueKey{seek.Queue.Tenant, seek.Queue.Name}, queueID, before)
}

// forgetSQSSends frees the deduplication IDs of the messages that a FIFO queue stored before a time, or until now if
// that is nil. Otherwise a send would be dropped in favour of an original that is never delivered. Pushes of other
// protocols keep their deduplication window.
//
// Call it after discarding the messages, so that none is newer than the time, and also if only some were discarded.
func (b *Broker) forgetSQSSends(ctx context.Context, key queueKey, queueID int64, before *time.Time) error {
	if !strings.HasSuffix(key.name, sqsFIFOSuffix) {
		return nil
	}

	// The messages are gone even if the caller has left.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dbTimeout)
	defer cancel()
	version, err := b.db.ForgetSQSSends(ctx, queueID, before)
	if errors.Is(err, pg.ErrNoQueue) {
		return nil
	}
	if err != nil {
		return err
	}

	b.catalog.invalidate(key)
	b.hints.Invalidate(key.tenant, key.name, version)
	return nil
}

func (b *Broker) chooseSQSMode(ctx context.Context, q *queue, mode Delivery) error {
	ctx = pg.InHistory(ctx, q.history)
	err := b.inTurn(ctx, q.activity, func() error {
		_, err := b.chooseMode(ctx, q, PopRequest{Group: SQSGroup, Delivery: mode}, pg.Start{Mode: pg.StartAll})
		return err
	})
	if errors.Is(err, pg.ErrNoQueue) {
		return ErrUnknownQueue
	}
	return unreachable(err)
}

// writeSQSQueue stores the options that document returns, in one transaction, and tells the peers.
func (b *Broker) writeSQSQueue(ctx context.Context, key queueKey,
	document func(row pg.Queue, created bool) ([]byte, error),
) (*queue, error) {
	ctx = pg.OneHistory(ctx)
	merge := func(_ pg.ConfigureTx, row pg.Queue, created bool) (_ pg.Queue, err error) {
		row.Options, err = document(row, created)
		return row, err
	}
	row, err := b.writeQueue(ctx, newQueue(key), merge)
	if err != nil {
		return nil, unreachable(err)
	}

	b.catalog.invalidate(key)
	q := b.catalog.store(pg.HistoryOf(ctx), row, b.catalog.generation(key))
	b.watch.reconfigured(&key.tenant, key.name)
	b.hints.Invalidate(key.tenant, key.name, row.Version)
	return q, nil
}

// apply returns the options document with the change.
func (c SQSChange) apply(document []byte) ([]byte, error) {
	document, _, err := mergeOptions(document, false, false, c.Options)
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
