package archive

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"waggle/feature/connector/archive/store"
	"waggle/internal/domain/tally"
	"waggle/internal/lib/retry"
)

const (
	// leaseLength is how long a dead broker delays a partition.
	leaseLength = 10 * time.Second
	// releaseTimeout bounds the last write of an attempt, which also runs during a shutdown.
	releaseTimeout = 2 * time.Second
	// objectsPerTurn bounds how long a partition with a backlog keeps others waiting.
	objectsPerTurn = 16
)

// drain writes a partition's objects while they are due, for one turn. room is the memory for a compressed object.
func (a *Archiver) drain(ctx context.Context, g store.Group, p store.Partition, room int64) {
	for range objectsPerTurn {
		end, err := a.attempt(ctx, g, p, room)
		if err != nil || end >= p.End {
			return
		}

		due, _, err := a.scan(ctx, g, a.query(p.Name, 1))
		if err != nil || len(due) == 0 || due[0].ID != p.ID || !due[0].HasCursor || a.roomFor(due[0]) > room {
			return // the next pass decides
		}
		p = due[0]
	}
}

// attempt claims the partition and writes one object. It returns the offset after that, and reports its own failure.
func (a *Archiver) attempt(ctx context.Context, g store.Group, p store.Partition, room int64) (end int64, err error) {
	lease, err := store.Claim(ctx, a.Env, g, p, leaseLength)
	if err == nil {
		end, err = a.writeHeld(ctx, lease, p, room)
	}
	if err == nil || errors.Is(err, store.ErrLost) {
		return end, err
	}

	var delay time.Duration
	if errors.Is(err, errCut) {
		delay = a.Destination.Timeout() // uploads of the whole range end before the object is replaced
	} else if ctx.Err() == nil {
		delay = a.failed(p, err)
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	_ = lease.Extend(ctx, delay) // otherwise it expires
	return 0, err
}

// writeHeld renews the lease while it writes.
func (a *Archiver) writeHeld(ctx context.Context, lease *store.Lease, p store.Partition, room int64) (int64, error) {
	var renewing sync.WaitGroup
	defer renewing.Wait()
	held, cancel := context.WithCancel(ctx)
	defer cancel()

	renewing.Go(func() {
		for retry.Sleep(held, leaseLength/3) == nil {
			if errors.Is(lease.Hold(held, leaseLength), store.ErrLost) {
				return
			}
		}
	})
	return a.write(held, lease, p, room)
}

func (a *Archiver) write(ctx context.Context, lease *store.Lease, p store.Partition, room int64) (int64, error) {
	o, err := a.read(ctx, p, room)
	if err != nil {
		return 0, fmt.Errorf("read messages: %w", err)
	}

	if o.end < p.Plan.End {
		return 0, a.cut(ctx, lease, p, o) // it does not fit in memory
	}
	if o.messages > 0 || p.IsCut() {
		if err := a.upload(ctx, lease, p, o); err != nil {
			return 0, err
		}
	}

	if err := lease.Complete(ctx, o.end); err != nil {
		return 0, fmt.Errorf("acknowledge messages: %w", err)
	}
	a.Env.Broker.TouchPartitions([]int64{p.ID})
	group := tally.Group{Queue: lease.QueueID(), Name: a.Group}
	a.Env.Broker.Tally().Add(group, tally.Counts{Completed: int64(o.messages)})
	a.Archived(o.messages)
	a.noteRemoved(p, o)
	return o.end, nil
}
