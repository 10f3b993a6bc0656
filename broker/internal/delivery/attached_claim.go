package delivery

import (
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/broker/internal/tail"
)

// attachedLockTimeout covers a few rounds of other brokers.
const attachedLockTimeout = 50 * time.Millisecond

// AttachedClaim is a direct claim that is sent with the commit of its messages' append. It runs beside the group's
// rounds, and does not use the feed.
type AttachedClaim struct{ round *directRound }

// Attach prepares the claim of a whole segment that has not been committed yet. It returns nil if that needs a round.
// The caller must know that the group has nothing else to deliver.
func (g *Group) Attach(claim *Claim, partitionID int64, appended *tail.Entry) *AttachedClaim {
	if appended.Segment.Len() > min(claim.Batch, MaxDirectClaim) || g.claimPace.misses.Load() > 0 {
		return nil
	}
	if !g.stateMu.TryLock() {
		return nil
	}
	defer g.stateMu.Unlock()

	if g.filter != nil {
		return nil // it can be slow, and the pushes of other tenants wait meanwhile
	}

	d := &directRound{taker: &request{claim: claim}}
	d.claims = []*request{d.taker}
	r := d.begin(g)
	if r == nil || g.refusal(claim) != nil || r.hasReady(claim) {
		return nil
	}

	for offset := appended.Base; offset < appended.End(); offset++ {
		record := g.recordAt(appended, partitionID, offset)
		if record == nil {
			return nil
		}
		d.records = append(d.records, record)
	}

	d.write.Claim = r.claimAll(claim, d.records)
	if d.write.Claim == nil {
		return nil
	}
	return &AttachedClaim{round: d}
}

// Queue adds the statements to the append's transaction. If another transaction holds the group, they write nothing.
// With wait, they first wait for it, and fail after attachedLockTimeout.
func (r *AttachedClaim) Queue(batch *pgx.Batch, wait bool) {
	write := &r.round.write
	write.SkipLocked = !wait
	if wait {
		write.LockTimeout = attachedLockTimeout
	}
	write.Queue(batch)
}

// Leased reports whether the statements, once committed, have leased the messages.
func (r *AttachedClaim) Leased() bool { return r.round.write.Wrote(r.round.write.Claim.Token) }

// End brings the cached state up to date, and passes the leased messages to done. It may wait for a round.
func (r *AttachedClaim) End(done func(Claimed, error)) {
	d := r.round
	event := d.end()
	d.deliver()

	d.taker.claimed.Drained = !d.undrained[d.taker]
	done(d.taker.claimed, nil)
	d.tx.group.engine.config.Notify(event)
}
