package broker

import (
	"context"

	"github.com/google/uuid"

	"waggle/broker/internal/delivery"
	"waggle/broker/internal/delivery/store"
	"waggle/broker/wireid"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// InspectJob returns where a job stands. The context must be bound to the history in which the place was read.
func (b *Broker) InspectJob(ctx context.Context, job jobinfo.Place) (jobinfo.Standing, error) {
	at := store.Place{Partition: job.Partition, Offset: job.Offset}
	standing, err := b.groupOfJob(ctx, job).Inspect(ctx, at)
	return standing, unreachable(err)
}

// CancelJob keeps a job from being delivered again. The state is empty if there is no such message. It needs
// migration 23, and a context as for InspectJob.
func (b *Broker) CancelJob(ctx context.Context, job jobinfo.Place) (jobinfo.State, error) {
	at := store.Place{Partition: job.Partition, Offset: job.Offset}
	state, err := b.groupOfJob(ctx, job).Cancel(ctx, at, job.TransactionID)
	return state, unreachable(err)
}

func (b *Broker) groupOfJob(ctx context.Context, job jobinfo.Place) *delivery.Group {
	ref := delivery.GroupRef{ID: job.Group, Queue: job.Queue, Name: job.GroupName, History: pg.HistoryOf(ctx)}
	return b.delivery.Group(ref)
}

// recordPlaces stores where the bundle puts each message. A duplicate gets the place of its original. The bundle's
// records point to the results, which are in the order of the messages.
func (u *bundle) recordPlaces(tx *pg.BundleTx, messages []Accepted, results []PushResult) {
	byResult := make(map[*PushResult]store.Place, len(results))
	for _, p := range u.parts {
		base := firstUncommitted(tx, p.partition.id)
		for i, r := range p.records {
			byResult[r.result] = store.Place{Partition: p.partition.id, Offset: base + int64(i)}
		}
		for _, r := range p.tied {
			byResult[r.result] = byResult[r.leader.result]
		}
		for _, d := range p.duplicates {
			original, _ := wireid.ParseMessage(d.id) // the zero place is not recorded
			byResult[d.record.result] = store.Place{Partition: original.Partition, Offset: original.Offset}
		}
	}

	ids := make([]uuid.UUID, len(messages))
	places := make([]store.Place, len(messages))
	for i := range messages {
		ids[i], places[i] = messages[i].ID, byResult[&results[i]]
	}
	store.QueueDeferred(tx, ids, places)
}

// HighestMaxOpen returns how many open messages of one group fit in this broker's memory. It replaces a higher maxOpen.
func (b *Broker) HighestMaxOpen() int { return b.delivery.HighestMaxOpen() }

// ExtendJobs is Extend that also records progress, and finds the cancelled jobs of the lease.
func (b *Broker) ExtendJobs(ctx context.Context, tenant uuid.UUID, lease string, seconds int,
	progress []jobinfo.Progress,
) (ExtendResult, jobinfo.Renewal, error) {
	id, err := uuid.Parse(lease)
	group, holdsJobs := wireid.ParseGroupLease(id)
	if err != nil || !holdsJobs {
		result, err := b.Extend(ctx, tenant, lease, seconds)
		return result, jobinfo.Renewal{ProgressDropped: len(progress) > 0}, err
	}

	extended, err := pg.Reloaded(ctx, b.db, func(ctx context.Context) (delivery.Extended, error) {
		return b.extendMessages(ctx, tenant, group, id, seconds, progress)
	})

	renewal := jobinfo.Renewal{ProgressDropped: extended.ProgressDropped}
	for _, at := range extended.Cancelled {
		partitionID := b.config.IDs.Partition(at.Partition).String()
		renewal.Cancelled = append(renewal.Cancelled, jobinfo.Ref{PartitionID: partitionID, Offset: at.Offset})
	}
	return ExtendResult{Renewed: extended.Messages, ExpiresAt: extended.ExpiresAt}, renewal, err
}

// placeProgress gives an unknown partition the row ID 0, in which no lease holds a message.
func (b *Broker) placeProgress(progress []jobinfo.Progress) []delivery.Progress {
	placed := make([]delivery.Progress, len(progress))
	for i, reported := range progress {
		id, _ := uuid.Parse(reported.PartitionID)
		partition, _ := b.config.IDs.OpenPartition(id)
		placed[i] = delivery.Progress{Partition: partition, Offset: reported.Offset, Value: reported.Value}
	}
	return placed
}
