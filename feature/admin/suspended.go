package admin

import (
	"context"

	suspended "waggle/feature/admin/internal/suspended/store"
	"waggle/feature/admin/store"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// A suspended job has no part in lag, backlogs or open messages, and its group's cursor has passed it. The functions
// here keep it from looking completed.

// maxCountedSuspended is where the count of a group's suspended jobs stops.
const maxCountedSuspended = 1000

// maySuspend is true only of a group that needs the migration with the table of replays.
func maySuspend(id int64, name string) bool { return pg.TracksMessages(id) && name == taskinfo.Group }

// addDeliverySuspended counts the group's suspended jobs, and marks the message that was asked for.
func (r *Reader) addDeliverySuspended(
	ctx context.Context, d *Delivery, queue *store.DeliveryQueue, partitions []store.DeliveryPartition,
) (err error) {
	if !maySuspend(queue.GroupID, d.Group) {
		return nil
	}

	d.SuspendedJobs, err = suspended.Count(ctx, r.db, queue.ID, d.Group, maxCountedSuspended)
	if err != nil || d.Message == nil {
		return err
	}

	at := store.OffsetPlace{Partition: partitions[0].ID, Offset: d.Message.Offset}
	d.Message.Suspended, err = suspended.IsAt(ctx, r.db, d.Group, at)
	return err
}

// markSuspended replaces the state if the message is a suspended job of the group.
func (r *Reader) markSuspended(ctx context.Context, at store.OffsetPlace, group int64, view *MessageInGroup) error {
	if !maySuspend(group, view.Group) {
		return nil
	}

	found, err := suspended.IsAt(ctx, r.db, view.Group, at)
	if found {
		view.State = StateSuspended
	}
	return err
}
