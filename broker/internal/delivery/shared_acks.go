package delivery

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// MaxSharedGroups bounds the groups of one AckShared, whose locks are all held until its commit.
const MaxSharedGroups = 16

// GroupAcks are the acks of one request for one group.
type GroupAcks struct {
	// Group differs from the others of the call, and has the same history.
	Group *Group
	// Acks are the input.
	Acks []Ack
	// Results has an entry for each ack afterwards. If it is nil, the caller must pass the acks to Group.Ack.
	Results []Acked
}

// AckShared runs the direct rounds of several groups in one transaction, beside their own rounds. It skips a group that
// is locked, so it needs no lock order, and no group delays another. After a failure, Group.Ack finds out what is left.
func (e *Engine) AckShared(ctx context.Context, all []*GroupAcks) error {
	var rounds []*directRound
	for _, acks := range all {
		if d := acks.plan(); d != nil {
			rounds = append(rounds, d)
		}
	}
	if len(rounds) < 2 {
		return nil
	}

	queue := func(batch *pgx.Batch) {
		for _, d := range rounds {
			d.write.Queue(batch)
		}
	}
	ctx = pg.InHistory(ctx, all[0].Group.History)
	err := e.config.Run(ctx, &pg.Bundle{Locks: queue, Relaxed: true}, false)
	if errors.Is(err, pg.ErrUnknownOutcome) { // as in directRound.commit
		err = e.config.Run(ctx, &pg.Bundle{Locks: queue}, false)
	}
	if err != nil {
		return err
	}

	for _, d := range rounds {
		e.config.Notify(d.end())
	}
	return nil
}

// plan returns nil if the acks need a round of their group.
func (a *GroupAcks) plan() *directRound {
	g := a.Group
	if !g.stateMu.TryLock() {
		return nil
	}
	defer g.stateMu.Unlock()

	d := &directRound{acks: []*request{newAckRequest(a.Acks, &a.Results)}}
	r := d.begin(g)
	if r == nil || !d.planAcks(r) {
		return nil
	}
	d.write.SkipLocked = true
	return d
}
