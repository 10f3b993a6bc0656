package taskstats

import (
	"cmp"
	"context"
	"time"

	"waggle/feature/job"
	"waggle/feature/taskstats/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
)

// addReplays counts the replayed dead letters whose task no round has read. As for unread jobs, it reads only those of
// shared partitions, and only if one of the partition's is at least minAge old.
func (s *Service) addReplays(ctx context.Context, found survey, queues []store.Queue, minAge time.Duration) error {
	partitions, err := store.CountReplays(ctx, s.env.DB, queues, s.bounds.Bounds, maxPeeked)
	if err != nil {
		return err
	}

	var ids []int64
	chosen := map[*queueState]int{}
	for _, replays := range partitions {
		queue := found[replays.Queue]
		queue.isPartial = queue.isPartial || replays.IsPartial
		if owner := cmp.Or(replays.Task, taskinfo.OwnerOf(replays.Partition)); owner != "" {
			queue.task(owner).addQueued(replays.Jobs, replays.QueuedAt.UTC(), replays.SentAt.UTC())
			continue
		}

		count := min(len(replays.IDs), maxPeeked-chosen[queue])
		if queue.isTooNew(replays.SentAt, minAge) {
			count = 0
		}
		queue.isPartial = queue.isPartial || int64(count) < replays.Jobs
		chosen[queue] += count
		ids = append(ids, replays.IDs[:count]...)
	}
	if len(ids) == 0 {
		return nil
	}

	counted, err := s.peekReplays(ctx, found, ids)
	for queue, count := range chosen {
		queue.isPartial = queue.isPartial || counted[queue] < count
	}
	return err
}

// peekReplays counts replays by their headers, and returns how many of each queue it could read.
func (s *Service) peekReplays(ctx context.Context, found survey, ids []int64) (map[*queueState]int, error) {
	replays, err := store.ReadReplays(ctx, s.env.DB, ids, s.bounds.peekBytes)
	if err != nil {
		return nil, err
	}

	counted := map[*queueState]int{}
	for _, replay := range replays {
		place := jobinfo.Place{
			Queue: replay.Queue, GroupName: taskinfo.Group, Partition: replay.Partition, Offset: replay.Offset,
		}
		message, err := job.MessageOfLetter(s.env.Keys, place, replay.Content, replay.Sealed)
		if err != nil {
			continue
		}

		queue := found[replay.Queue]
		counted[queue]++
		if name := taskinfo.TaskOf(message.Metadata.Headers()); taskinfo.CheckName("task", name) == nil {
			queue.task(name).addQueued(1, replay.QueuedAt.UTC(), replay.SentAt.UTC())
		}
	}
	return counted, nil
}

// addSuspended counts the suspended jobs. It is no part of a survey, because the leader's searches do not need them.
func (s *Service) addSuspended(ctx context.Context, found survey, queues []store.Queue) error {
	if len(queues) == 0 || !s.env.DB.HasStep(migration.Steps) {
		return nil
	}

	rows, err := store.CountSuspended(ctx, s.env.DB, queues, s.bounds.Bounds)
	for _, row := range rows {
		queue := found[row.Queue]
		queue.hasMoreSuspended = row.IsPartial
		if row.Task != "" {
			queue.task(row.Task).suspended = row.Jobs
		}
	}
	return err
}
