package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"waggle/broker/internal/ackrule"
	"waggle/pg"
)

// Conflation is a property of a queue and a group, stored at the group's registration. A claim for such a group gives
// the newest visible record of each partition and leases everything from the cursor to it, so that the ack of that one
// record commits past all that were skipped. What a ready set knows of the policy holds as long as the set: a group
// whose policy is another has another row, and claims that name the old one find no cursor.

// maxConflated bounds the partitions of a conflated pop that names no number of its own.
const maxConflated = maxCandidates

// registerTimeout bounds the registration of a group, which makes a cursor in each partition: there may be a million.
const registerTimeout = 2 * time.Minute

// noWait is how long a turn may take that is there.
const noWait = 20 * time.Millisecond

// errRegistering ends calls that would wait for the registration for longer than for anything else in the database.
var errRegistering = Unavailable(errors.New("the group is still being registered"))

// register stores where the group starts, and its policy. It goes on when its caller has left, who finds the group there when he comes
// again; all who come meanwhile wait for the same.
func (b *Broker) register(ctx context.Context, q *queue, req PopRequest) (pg.Group, error) {
	start, conflates := b.start(req, req.Pinned), req.conflates()
	key := fmt.Sprint(q.history, q.id, conflates, req.mode(), ":", req.Group)
	done := b.registering.DoChan(key, func() (any, error) {
		ctx, cancel := context.WithTimeout(pg.InHistory(b.ctx, q.history), registerTimeout)
		defer cancel()
		asked, at, known := time.Now(), time.UnixMicro(b.clock.micros()), b.clock.reading.Load() != nil
		var group pg.Group
		err := inTurns(ctx, func() (err error) {
			if start.Mode == pg.StartNew && time.Since(asked) > noWait && known { // what was pushed while it waited for its turn is new, too
				start = pg.Start{Mode: pg.StartFrom, At: at}
			}
			switch {
			case req.mode() != PerPartition:
				group, err = b.chooseMode(ctx, q, req, start)
			case conflates:
				group, err = b.db.RegisterConflating(ctx, q.id, req.Group, start)
			default:
				group, err = b.db.RegisterGroup(ctx, q.id, req.Group, start)
			}
			return err
		}, q.activity.enrolling, b.enrolling, q.activity.locking, b.locking)
		q.activity.registrations.Add(1)
		return group, err
	})
	var late <-chan time.Time
	if !req.registerBy.IsZero() {
		timer := time.NewTimer(time.Until(req.registerBy))
		defer timer.Stop()
		late = timer.C
	}
	select {
	case <-late:
		return pg.Group{}, errRegistering
	case registered := <-done:
		return registered.Val.(pg.Group), registered.Err
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return pg.Group{}, errRegistering
		}
		return pg.Group{}, context.Cause(ctx)
	}
}

// nothing is the answer of a pop that found nothing: it is nil unless the group conflates or the request asks it to.
func (b *Broker) nothing(req PopRequest, sets []*readySet) *PopAnswer {
	conflating := req.conflates()
	if len(sets) > 0 {
		conflating = b.watch.allConflate(sets)
	}
	if !conflating && !req.conflates() {
		return nil
	}
	return &PopAnswer{Group: req.Group, Conflation: conflating, ConflationConflict: req.conflicts(conflating)}
}

// paused is the answer of a pop that came while pops are paused, which is told by what it asks for: the stored policy
// is not read then.
func (b *Broker) paused(req PopRequest) *PopAnswer {
	if !req.conflates() {
		return nil
	}
	return &PopAnswer{Group: req.Group, Conflation: true, Paused: b.PopsPaused()}
}

func (a *PopAnswer) empty() bool { return a == nil || len(a.Parts) == 0 }

// conflicts says that the request disagrees with the stored policy.
func (r *PopRequest) conflicts(stored bool) bool {
	return r.Conflation != nil && *r.Conflation != stored
}

// partitions is how many partitions of the set one claim may give the call, 0 for no cap; called with mu held.
func (c *popCall) partitions(s *readySet) int {
	switch {
	case c.piloted != nil:
		return max(c.piloted.Partitions, 0)
	case c.req.Pinned:
		return 1
	case s.group.Conflation && c.req.PartitionsDefault:
		return min(c.req.Batch, maxConflated)
	}
	return max(c.req.Partitions, 0)
}

// resolveHanded serves acks of the one record that a conflating group was given, however far it lies from the cursor;
// an older record of the same id does not count.
func resolveHanded(
	ctx context.Context, log idReader, s *ackSet, items []AckItem, c ackrule.Cursor, list []ackrule.Item,
) error {
	if !c.Conflates || !c.Live {
		return nil
	}
	low := c.HandedAfter()
	page, err := log.IDsAfter(ctx, s.partition.id, low, 1)
	if err != nil {
		return err
	}
	for k, offset := range spansOf(page).resolve(s, items, low, c.BatchEnd) {
		list[k].Offset = offset
	}
	return nil
}

// conflated counts the messages that an ack moved a conflating group past without their having been handed out.
func (b *Broker) conflated(q *queue, before ackrule.Cursor, d ackrule.Decision) {
	if before.Conflates && d.Committed > before.Committed+1 {
		b.metrics.skipped.Add(float64(d.Committed - before.Committed - 1))
		q.activity.conflated.Add(d.Committed - before.Committed - 1)
	}
}
