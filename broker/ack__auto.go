package broker

import (
	"context"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/pg"
)

// ackRead completes all that is held and returns the parts whose lease did not hold so long. inDoubt says that
// the database failed, so that some of those may be acked.
func (svc *ackService) ackRead(lease uuid.UUID, held []heldPart) (lost []heldPart, inDoubt bool) {
	type answer struct {
		part   *heldPart
		acking *pg.Acking
		err    error
	}
	answered := make(chan answer, len(held))
	for i := range held {
		h := &held[i]
		svc.commits.SubmitAck(&ackJob{
			partition: h.partition,
			ack:       pg.Ack{Cursor: h.cursor, Lease: lease, Upto: h.last},
			done: func(a *pg.Acking, err error) {
				if err != nil {
					svc.log.Warn("what an autoAck pop read was not acked", zap.String("code", "WG0426"), zap.Error(err))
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
		if svc.watch.released(h.queue, h.partition, h.group, h.generation, h.last, false) {
			svc.hints.Wake(h.queue.Tenant, h.queue.Name, h.partition.Name)
		}
	}
	return lost, inDoubt
}

// hasPassed looks whether an ack whose answer was lost has moved the cursor: then nobody else gets what is held.
func (svc *ackService) hasPassed(h *heldPart) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(svc.crew.Context()), svc.timing.Database)
	defer cancel()
	found, err := svc.db.PeekCursors(ctx, []int64{h.queue.ID}, []int64{h.partition.ID}, h.groupName)
	return err == nil && found[0].ID == h.cursor && found[0].Committed >= h.last
}
