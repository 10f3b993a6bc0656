package ack

import (
	"context"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker/internal/commit"
	"waggle/broker/internal/leasecache"
	"waggle/pg"
)

// Complete acks everything that an autoAck pop has leased, and returns the parts for which that failed. inDoubt says
// that some of those may be acked all the same.
func (svc *Service) Complete(lease uuid.UUID, held []leasecache.Part) (lost []leasecache.Part, inDoubt bool) {
	type answer struct {
		part   *leasecache.Part
		acking *pg.Acking
		err    error
	}
	answered := make(chan answer, len(held))
	for i := range held {
		h := &held[i]
		svc.commits.SubmitAck(&commit.Ack{
			Partition: h.Partition,
			Row:       pg.Ack{Cursor: h.Cursor, Lease: lease, Upto: h.Last},
			Done: func(a *pg.Acking, err error) {
				if err != nil {
					svc.log.Warn("could not confirm the acks of an autoAck pop",
						zap.String("code", "WG0426"), zap.Error(err))
				}
				answered <- answer{h, a, err}
			},
		})
	}
	for range held {
		a := <-answered
		h := a.part
		if (a.acking == nil || !a.acking.Moved) && (a.err == nil || !svc.hasPassed(h)) {
			lost = append(lost, *h)
			inDoubt = inDoubt || a.err != nil
			continue
		}
		if svc.dispatcher.Released(h.Queue, h.Partition, h.GroupID, h.Generation, h.Last, false) {
			svc.hints.Wake(h.Queue.Tenant, h.Queue.Name, h.Partition.Name)
		}
	}
	return lost, inDoubt
}

// hasPassed looks whether an ack whose answer was lost has moved the cursor: then nobody else gets what is held.
func (svc *Service) hasPassed(h *leasecache.Part) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(svc.tasks.Context()), svc.timing.Database)
	defer cancel()
	found, err := svc.db.PeekCursors(ctx, []int64{h.Queue.ID}, []int64{h.Partition.ID}, h.GroupName)
	return err == nil && found[0].ID == h.Cursor && found[0].Committed >= h.Last
}
