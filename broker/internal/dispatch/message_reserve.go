package dispatch

import (
	"slices"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/delivery"
)

// The broker that appends a message has it cached, so its own waiting pops go first: it reserves the partition, and its
// wake tells the peers not to claim for that group. If the next claim leaves anything, a plain wake follows. The peers
// record nothing of a reservation, so their polls find the message if this broker dies.

const (
	// MaxReserved bounds the reserved partitions of a group that wait for a claim.
	MaxReserved = 16
)

// reservations is part of a messageSet.
type reservations struct {
	// partitions have not been passed to a claim yet.
	partitions []*catalog.Partition
	// behind says that the last claim left something.
	behind bool
	// spare is how many more messages the last consumer that was answered had asked for. It is expected back until
	// expectedUntil.
	spare         int
	expectedUntil time.Time
	expiry        setTimer
}

// appended passes an append of this broker to the set's feed. It reports whether it has reserved the partition, and is
// called with mu held.
func (d *Dispatcher) appended(s *ReadySet, p *catalog.Partition, offsets delivery.Span) bool {
	m, e := s.messages, s.entry(p)
	if e.state != idle || offsets.End-1 <= e.newest {
		e.mark(offsets.End - 1)
		return false
	}

	e.passed(offsets.End - 1)
	m.feed.OfferAppended(p.ID, offsets)
	d.tellAppended(s, p.Name)

	r, options := &m.reservations, &s.queue.Options
	delays := options.DelayedProcessing > 0 || options.WindowBuffer > 0
	if !d.reserves || r.behind || delays || len(r.partitions) == MaxReserved {
		return false
	}
	if offsets.End-offsets.First > int64(s.nextBatch()) {
		return false
	}

	if !slices.Contains(r.partitions, p) {
		r.partitions = append(r.partitions, p)
	}
	return true
}

// nextBatch estimates how many messages the set's next pop will take.
func (s *ReadySet) nextBatch() int {
	if last := s.parked.Back(); last != nil {
		c := last.Value.(*Call)
		if c.claiming {
			return c.req.Batch - 1
		}
		return c.req.Batch
	}

	if r := &s.messages.reservations; time.Now().Before(r.expectedUntil) {
		return r.spare
	}
	return 0
}

// reservedClaimEnded wakes the peers unless the claim's round has taken everything. It is called with mu held.
func (d *Dispatcher) reservedClaimEnded(j *Claim) {
	if j.Call.req.Pinned {
		return
	}

	r, claimed := &j.Set.messages.reservations, &j.messages.claimed
	j.Set.messages.claims--
	r.behind = !claimed.Drained
	r.spare = j.Call.req.Batch - len(claimed.Messages)
	r.expectedUntil = time.Now().Add(d.timing.Reservation)
	if r.behind {
		d.wakePeers(j.Set, j.messages.reserved)
	}
}

// reviewReservations gives up those for which no claim is in sight. It is called with mu held.
func (d *Dispatcher) reviewReservations(s *ReadySet) {
	r := &s.messages.reservations
	wait := time.Until(r.expectedUntil)
	switch {
	case len(r.partitions) == 0:
	case !r.behind && s.messages.claims > 0:
	case !r.behind && r.spare > 0 && wait > 0:
		d.serveIn(s, &r.expiry, wait, func() {})
	default:
		d.wakePeers(s, r.partitions)
		r.partitions = nil
	}
}

func (d *Dispatcher) wakePeers(s *ReadySet, partitions []*catalog.Partition) {
	for _, p := range partitions {
		d.hints.Wake(s.queue.Tenant, s.queue.Name, p.Name)
	}
}
