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
func (w *Dispatcher) GiveBackClaim(j *Claim, claims []pg.Claiming) {
	if !j.Leased {
		return
	}
	if j.messages != nil {
		w.GiveBackMessages(j.messages.group.GroupRef, j.messages.claim.Lease)
		return
	}
	var parts []leasecache.Part
	for i := range claims {
		if c := &claims[i]; c.Outcome == pg.Claimed {
			parts = append(parts, j.Held(i, c))
		}
	}
	if len(parts) > 0 {
		w.GiveBack(j.claims[0].Lease, parts)
	}
}

// GiveBack releases, in the background, parts of a lease that did not reach its consumer. The delivery does not count.
func (w *Dispatcher) GiveBack(lease uuid.UUID, parts []leasecache.Part) {
	w.metrics.givenBack.Inc()
	cursors := make([]int64, len(parts))
	claims := make([]pg.Claiming, len(parts))
	for i, p := range parts {
		cursors[i] = p.Cursor
		claims[i] = pg.Claiming{Cursor: p.Cursor, Repeated: p.Repeated}
	}
	end := func(ctx context.Context) error {
		if parts[0].Widened { // or many later batches would count as redeliveries
			return w.db.UndoClaims(ctx, lease, claims)
		}
		return w.db.GiveBack(ctx, lease, cursors)
	}
	w.crew.Go(func() { // all are of the queue that the claim was for
		if err := w.slots.RetryRelease(parts[0].Queue.Activity, end); err != nil {
			w.log.Warn("lease not given back, it will expire", zap.String("code", "WG0409"), zap.Error(err))
			return
		}
		for _, p := range parts {
			w.Returned(lease, p)
		}
	})
}

// Returned offers a partition to other pops after its claim was undone.
func (w *Dispatcher) Returned(lease uuid.UUID, p leasecache.Part) {
	w.leases.End(lease, p.Cursor)
	w.Released(p.Queue, p.Partition, p.GroupID, p.Generation, p.Acked, true)
	w.hints.Wake(p.Queue.Tenant, p.Queue.Name, p.Partition.Name)
}

// GiveBackMessages is GiveBack for key and message delivery.
func (w *Dispatcher) GiveBackMessages(group delivery.GroupRef, lease uuid.UUID) {
	w.metrics.givenBack.Inc()
	w.crew.Go(func() {
		err := w.slots.RetryRelease(w.activities.Of(group.Queue), func(ctx context.Context) error {
			// In another history the ID may be another group's, but that cannot hold the lease.
			current, err := w.delivery.Find(ctx, group.ID)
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
			w.log.Warn("lease not given back, it will expire", zap.String("code", "WG0409"), zap.Error(err))
		}
	})
}

// GiveBackReplay is GiveBack for the lease of a replay.
func (w *Dispatcher) GiveBackReplay(lease uuid.UUID, held leasecache.Part) {
	undo := func(tx *pg.AckTx) error {
		replay, err := tx.LeasedReplay(held.Partition.ID, held.GroupName)
		if replay == nil || replay.Lease != lease {
			return err
		}
		replay.Attempts--
		return tx.RetryReplay(replay, 0)
	}

	w.metrics.givenBack.Inc()
	w.crew.Go(func() {
		err := w.slots.RetryRelease(held.Queue.Activity, func(ctx context.Context) error {
			err := w.db.AckSet(ctx, held.Queue.ID, held.Partition.ID, held.GroupName, undo)
			if errors.Is(err, pg.ErrNoCursor) {
				return nil
			}
			return err
		})
		if err != nil {
			w.log.Warn("lease not given back, it will expire", zap.String("code", "WG0409"), zap.Error(err))
			return
		}
		w.Returned(lease, held)
	})
}

// ReleaseLost implements commit.Dispatcher.
func (w *Dispatcher) ReleaseLost(claims []commit.Claim) {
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
		release := func(ctx context.Context) error { return w.db.ReturnClaims(ctx, rows) }
		w.crew.Go(func() {
			if err := w.slots.RetryRelease(w.activities.Of(queue), release); err != nil {
				w.log.Warn("leases of a lost flush not given back, they will expire",
					zap.String("code", "WG0424"), zap.Error(err))
			}
			for _, p := range partitions[queue] { // the next claim may have met the lease already
				w.markHinted(p)
			}
		})
	}
}
