package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"waggle/client"
	"waggle/internal/lib/retry"
)

const (
	sideSpool     = "spool100"
	sideReplay    = "replay100"
	replayTimeout = 10 * time.Minute
)

// spoolSide runs push100 in push maintenance and then lets the spool be replayed. It returns the rate of one of the two.
func (r *runner) spoolSide(ctx context.Context, side string) (*sample, error) {
	queue, prefix, err := r.newQueue(ctx, side, partitions)
	if err != nil {
		return nil, err
	}
	// Requests without a key go to the first broker, like the load.
	if status, err := r.client.Admin().Spool(ctx); err != nil || status.Maintenance {
		return nil, cmp.Or(err, errors.New("the cluster is already in push maintenance"))
	}
	var acknowledged atomic.Int64
	load := &pushLoad{targets: r.targets[:1], queue: queue, prefix: prefix, connections: connections100, batch: batch100, partitions: partitions, stored: &acknowledged}
	resetPeaks(r.cluster.pids())
	got, spooled, err := r.fillSpool(ctx, load)
	began, peak := time.Now(), highestPeak(r.cluster.pids())
	if err := errors.Join(err, r.client.Admin().SetPushMaintenance(context.WithoutCancel(ctx), false)); err != nil {
		return nil, err
	}
	if err := r.awaitReplay(ctx); err != nil {
		return nil, fmt.Errorf("replay: %w", err)
	}
	if side == sideReplay {
		got = &sample{messages: spooled.PendingMessages, rate: float64(spooled.PendingMessages) / time.Since(began).Seconds(), latencies: newHistogram(), unanswered: got.unanswered}
		r.note("%d MB spooled: peak broker memory %d MB while spooling, %d MB with replay", spooled.Bytes/1e6, peak/1e6, highestPeak(r.cluster.pids())/1e6)
	}
	if r.db == nil {
		return got, nil
	}
	held, err := r.db.stored(ctx, queue)
	got.tally = tallyStored(acknowledged.Load(), got.unanswered, max(held-partitions, 0))
	return got, err
}

func (r *runner) fillSpool(ctx context.Context, load *pushLoad) (got *sample, status client.SpoolStatus, err error) {
	if err := r.client.Admin().SetPushMaintenance(ctx, true); err != nil {
		return nil, status, err
	}
	got = r.timed(ctx, load.run, r.cluster.pids())
	status, err = r.client.Admin().Spool(ctx)
	return got, status, err
}

func (r *runner) awaitReplay(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, replayTimeout)
	defer cancel()
	for retry.Sleep(ctx, 20*time.Millisecond) == nil {
		if status, err := r.client.Admin().Spool(ctx); err != nil || status.PendingMessages == 0 {
			return err
		}
	}
	return ctx.Err()
}
