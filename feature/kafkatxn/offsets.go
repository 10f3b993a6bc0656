package kafkatxn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/feature/kafkatxn/store"
	"waggle/internal/lib/retry"
)

// AwaitCommits waits for at most awaitTimeout.
const awaitTimeout = 2 * time.Second

var (
	awaitPoll     = retry.Policy{Initial: 10 * time.Millisecond, Max: 200 * time.Millisecond}
	errNotAllowed = errors.New("the group refuses the sender")
)

// GroupFence adds the statements that lock a group. When they have run, its result tells whether the sender may commit.
type GroupFence func(*pgx.Batch) (allowed func() bool)

// AddOffsets stores offsets that commit with the transaction. It returns the partition ID of each, or 0 where the group
// has no cursor and nothing was stored. It returns nil if the fence refuses the sender.
func (s *Service) AddOffsets(ctx context.Context, sender Sender, cursors store.Cursors, fence GroupFence,
) ([]int64, error) {
	var written []int64
	err := s.serve(ctx, sender.Key, asOwner(sender, func(first *pgx.Batch) decision {
		allowed := fence(first)
		partitions, bytes := store.AddOffsets(first, sender.id(), cursors)
		return func(t *store.Transaction, _ *pgx.Batch) error {
			switch {
			case !slices.Contains(t.Groups, cursors.Group):
				return ErrState
			case !allowed():
				return errNotAllowed
			case *bytes > s.limits.OffsetBytes:
				return fmt.Errorf("%w: %d bytes of offsets; commit more often", ErrLimit, s.limits.OffsetBytes)
			}
			written = *partitions
			return nil
		}
	}))
	if errors.Is(err, errNotAllowed) {
		return nil, nil
	}
	return written, err
}

// PendingOffsets returns the partitions in which a transaction holds an offset of the group. Call it before reading the
// committed offsets, so that a commit in between is seen by one of the two.
func (s *Service) PendingOffsets(ctx context.Context, tenant uuid.UUID, group string) ([]store.Partition, error) {
	pending, err := store.PendingOffsets(ctx, s.env.DB, tenant, group)
	if err != nil || len(pending) == 0 {
		return nil, err
	}

	if err := s.abortOverdue(ctx, tenant); err != nil {
		return nil, err
	}
	return store.PendingOffsets(ctx, s.env.DB, tenant, group)
}

// AwaitCommits waits for the transactions that now have pending offsets, and records for one of the partitions. It
// returns the partitions in which one is still open after two seconds.
//
// Kafka Streams restores its state up to the end of a changelog, and then reads its input position. If the previous
// owner of a task committed in between, the two would not match.
func (s *Service) AwaitCommits(ctx context.Context, tenant uuid.UUID, partitions []store.Partition,
) (map[store.Partition]bool, error) {
	stages, err := store.ClosingStages(ctx, s.env.DB, tenant, partitions)
	if err != nil || len(stages) == 0 {
		return nil, err
	}
	if err := s.abortOverdue(ctx, tenant); err != nil {
		return nil, err
	}

	awaited := map[int64]bool{}
	for _, stage := range stages {
		awaited[stage.ID] = true
	}
	poll := awaitPoll.Start()
	for began := time.Now(); len(stages) > 0 && time.Since(began) < awaitTimeout; {
		if err := poll.Wait(ctx); err != nil {
			return nil, err
		}
		stages, err = store.ClosingStages(ctx, s.env.DB, tenant, partitions)
		if err != nil {
			return nil, err
		}
		stages = slices.DeleteFunc(stages, func(stage store.Stage) bool { return !awaited[stage.ID] })
	}

	open := map[store.Partition]bool{}
	for _, stage := range stages {
		open[stage.Partition] = true
	}
	return open, nil
}
