package commit

import (
	"github.com/jackc/pgx/v5"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/tail"
	"waggle/pg"
)

// A small flush also leases its messages to the waiting pops of groups with key or message delivery. Their handlers
// then start as soon as the push has committed.

// maxAttached bounds those claims, and the partitions of a flush that has any. Pushes wait while the server runs them.
// With a low bound, a broker that falls behind would need a commit for each claim, and fall further behind.
const maxAttached = 16

// partClaim is an AttachedClaim and the part whose messages it claims.
type partClaim struct {
	AttachedClaim
	part *part
}

func (p *part) isSmall() bool { return len(p.builders) == 1 && p.count() <= delivery.MaxDirectClaim }

// attachClaims is the flush's BeforeCommit.
func (f *flight) attachClaims(appendings []pg.Appending, batch *pgx.Batch) {
	for i, p := range f.parts {
		a := &appendings[i]
		if a.Outcome != pg.Appended || !p.isSmall() {
			continue
		}

		appended := &tail.Entry{Base: a.Base, CreatedAt: a.CreatedAt, Segment: p.builders[0].Segment()}
		room := maxAttached - len(f.attached)
		for _, claim := range f.l.svc.dispatcher.AttachClaims(p.queue, p.partition, appended, room) {
			// A lane never waits, and the lock order rules it out once cursors or another group are locked.
			claim.Queue(batch, f.solo && len(f.claims) == 0 && len(f.attached) == 0)
			f.attached = append(f.attached, partClaim{claim, p})
		}
	}
}

// endAttachedClaims answers the claims with the result of their flush. It must precede the answers of the appends.
func (f *flight) endAttachedClaims(result *pg.Flushed, err error) {
	for _, r := range f.attached {
		if group, leased := r.End(result, err); leased {
			r.part.claimed = append(r.part.claimed, group)
		}
	}
}

// mayAttachClaims reports whether a group may be ready for one of the parts by the time that the flush commits.
func (f *flight) mayAttachClaims() bool {
	if len(f.parts) > maxAttached {
		return false
	}
	var asked *catalog.Queue
	for _, p := range f.parts {
		if !p.isSmall() || p.queue == asked {
			continue
		}
		if f.l.svc.dispatcher.MayAttachClaims(p.queue) {
			return true
		}
		asked = p.queue
	}
	return false
}
