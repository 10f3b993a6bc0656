package topic

import (
	"context"
	"errors"

	"github.com/google/uuid"

	"waggle/broker/internal/contract"
	"waggle/internal/domain/audit"
	"waggle/pg"
)

// EndOfLog makes DeleteRecords delete everything below the offset of the next record.
const EndOfLog = -1

// DeleteRecords removes the records of a partition below an offset, as retention would, and returns the new start of
// its log. The start never moves backwards. It returns ErrUnknownTopic or ErrOffsetOutOfRange, or a temporary error
// after which some of the records may be gone.
func (svc *Service) DeleteRecords(
	ctx context.Context, tenant uuid.UUID, at TopicPartition, offset int64,
) (int64, error) {
	ctx = pg.OneHistory(ctx)
	known, err := svc.lookUpTopics(ctx, svc.UseTopic, tenant, []TopicPartition{at})
	if err != nil {
		return 0, contract.ReadFailure(err)
	}
	if len(known.names) == 0 {
		return 0, contract.ErrUnknownTopic
	}

	states, err := svc.logs.Ends(ctx, known.names)
	if err != nil {
		return 0, contract.ReadFailure(err)
	}
	log := states[0]
	if err := svc.checkTopic(known, 0, log); err != nil {
		return 0, err
	}

	if offset == EndOfLog {
		offset = log.High
	}
	if offset < 0 || offset > log.High {
		return 0, ErrOffsetOutOfRange
	}
	if offset <= log.Start {
		return log.Start, nil
	}

	ctx, work := audit.Begin(ctx, audit.Change{
		Tenant: tenant, Action: "queue.delete-records", Queue: at.Topic,
		Details: audit.Values{"partition": known.names[0].Partition, "before": offset},
	})
	defer func() { work.End(ctx, err) }()

	var start int64
	activity := svc.activities.Of(log.Queue)
	err = svc.slots.ForQueue(ctx, activity, func() (err error) {
		start, err = svc.db.DeleteRecords(ctx, pg.HistoryOf(ctx), log.Partition, offset)
		return err
	})
	if errors.Is(err, pg.ErrPartitionGone) {
		return 0, contract.ErrUnknownTopic
	}
	if err != nil {
		return 0, contract.ReadFailure(err)
	}

	// A retry delay ends with its message, so later messages may be ready now.
	svc.sweeper.DropRemovedSoon(log.Queue)
	svc.dispatcher.Wakes().HandleWake(&tenant, at.Topic, known.names[0].Partition)
	svc.hints.Wake(tenant, at.Topic, known.names[0].Partition)
	return start, nil
}
