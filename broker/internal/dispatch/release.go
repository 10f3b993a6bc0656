package dispatch

import (
	"context"
	"errors"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/leasecache"
	"waggle/pg"
)

// GiveBackClaim is GiveBack for all that a claim has leased, in any delivery mode.
func (d *Dispatcher) GiveBackClaim(j *Claim, claims []pg.Claiming) {
	if !j.Leased {
		return
	}
	if j.messages != nil {
		d.GiveBackMessages(j.messages.group.GroupRef, j.messages.claim.Lease)
		return
	}
	var parts []leasecache.Part
	for i := range claims {
		if c := &claims[i]; c.Outcome == pg.Claimed {
			parts = append(parts, j.Held(i, c))
		}
	}
	if len(parts) > 0 {
		d.GiveBack(j.claims[0].Lease, parts)
	}
}

// GiveBack releases, in the background, parts of a lease that did not reach its consumer. The delivery does not count.
func (d *Dispatcher) GiveBack(lease uuid.UUID, parts []leasecache.Part) {
	d.metrics.givenBack.Inc()
	cursors := make([]int64, len(parts))
	claims := make([]pg.Claiming, len(parts))
	for i, p := range parts {
		cursors[i] = p.Cursor
		claims[i] = pg.Claiming{Cursor: p.Cursor, Repeated: p.Repeated}
	}
	end := func(ctx context.Context) error {
		if parts[0].Widened { // or many later batches would count as redeliveries
			return d.db.UndoClaims(ctx, lease, claims)
		}
		return d.db.GiveBack(ctx, lease, cursors)
	}
	d.tasks.Go(func() { // all are of the queue that the claim was for
		if err := d.slots.RetryRelease(parts[0].Queue.Activity, end); err != nil {
			d.log.Warn("lease not given back, it will expire", zap.String("code", "WG0409"), zap.Error(err))
			return
		}
		for _, p := range parts {
			d.Returned(lease, p)
		}
	})
}

// Returned offers a partition to other pops after its claim was undone.
func (d *Dispatcher) Returned(lease uuid.UUID, p leasecache.Part) {
	d.leases.End(lease, p.Cursor)
	d.Released(p.Queue, p.Partition, p.GroupID, p.Generation, p.Acked, true)
	d.hints.Wake(p.Queue.Tenant, p.Queue.Name, p.Partition.Name)
}

// GiveBackMessages is GiveBack for key and message delivery.
func (d *Dispatcher) GiveBackMessages(group delivery.GroupRef, lease uuid.UUID) {
	d.metrics.givenBack.Inc()
	d.tasks.Go(func() {
		err := d.slots.RetryRelease(d.activities.Of(group.Queue), func(ctx context.Context) error {
			// In another history the ID may be another group's, but that cannot hold the lease.
			current, err := d.delivery.Find(ctx, group.ID)
			if current == nil {
				return err
			}

			err = current.Release(lease)
			if errors.Is(err, pg.ErrNoGroup) {
				return nil
			}
			return err
		})
		if err != nil {
			d.log.Warn("lease not given back, it will expire", zap.String("code", "WG0409"), zap.Error(err))
		}
	})
}

// GiveBackReplay is GiveBack for the lease of a replay.
func (d *Dispatcher) GiveBackReplay(lease uuid.UUID, held leasecache.Part) {
	undo := func(tx *pg.AckTx) error {
		replay, err := tx.LeasedReplay(held.Partition.ID, held.GroupName)
		if replay == nil || replay.Lease != lease {
			return err
		}
		replay.Attempts--
		return tx.RetryReplay(replay, 0)
	}

	d.metrics.givenBack.Inc()
	d.tasks.Go(func() {
		err := d.slots.RetryRelease(held.Queue.Activity, func(ctx context.Context) error {
			err := d.db.AckSet(ctx, held.Queue.ID, held.Partition.ID, held.GroupName, undo)
			if errors.Is(err, pg.ErrNoCursor) {
				return nil
			}
			return err
		})
		if err != nil {
			d.log.Warn("lease not given back, it will expire", zap.String("code", "WG0409"), zap.Error(err))
			return
		}
		d.Returned(lease, held)
	})
}

// ReleaseLost implements commit.Dispatcher.
func (d *Dispatcher) ReleaseLost(claims []commit.Claim) {
	leased := map[int64][]pg.Claim{}
	partitions := map[int64][]*catalog.Partition{}
	for _, claim := range claims {
		j := claim.(*Claim)
		if j.Leased {
			leased[j.Queue.ID] = append(leased[j.Queue.ID], j.claims...)
		}
		for _, e := range j.entries {
			partitions[j.Queue.ID] = append(partitions[j.Queue.ID], e.partition)
		}
	}

	for queue, rows := range leased {
		release := func(ctx context.Context) error { return d.db.ReturnClaims(ctx, rows) }
		d.tasks.Go(func() {
			if err := d.slots.RetryRelease(d.activities.Of(queue), release); err != nil {
				d.log.Warn("leases of a lost flush not given back, they will expire",
					zap.String("code", "WG0424"), zap.Error(err))
			}
			for _, p := range partitions[queue] { // the next claim may have met the lease already
				d.markHinted(p)
			}
		})
	}
}
