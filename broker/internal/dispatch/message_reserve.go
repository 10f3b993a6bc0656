package dispatch

import (
	"slices"
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/delivery"
	"waggle/internal/domain/taskinfo"
)

// The broker that appends a message has it cached, so its own waiting pops go first: it reserves the partition, and its
// wake tells the peers not to claim for that group. If the next claim leaves anything, a plain wake follows. The peers
// record nothing of a reservation, so their polls find the message if this broker dies.

// MaxReserved bounds the reserved partitions of a group that wait for a claim.
const MaxReserved = 16

// reservations concerns only the calls of a messageMode that are not pinned.
type reservations struct {
	// partitions have not been passed to a claim yet.
	partitions []*catalog.Partition
	inFlight   int
	// isBehind says that the last claim left something.
	isBehind bool
	// spare is how many more messages the last consumer that was answered had asked for. It is expected back until
	// expectedUntil.
	spare         int
	expectedUntil time.Time
	expectedTasks string
	expiry        alarm
}

// beginClaim returns the partitions that a new claim takes over. It leaves those of tasks that the call does not know.
func (r *reservations) beginClaim(c *Call) (reserved []*catalog.Partition) {
	var others []*catalog.Partition
	for _, p := range r.partitions {
		if c.knows(taskinfo.OwnerOf(p.Name)) {
			reserved = append(reserved, p)
		} else {
			others = append(others, p)
		}
	}

	r.partitions = others
	r.inFlight++
	return reserved
}

// reserve reports whether this broker's next claim is expected to take all of an append.
func (m *messageMode) reserve(p *catalog.Partition, offsets delivery.Span) bool {
	r := &m.reservations
	if !m.d.messages.reserves || r.isBehind || m.set.delaysMessages() || len(r.partitions) == MaxReserved {
		return false
	}
	if offsets.End-offsets.First > int64(m.nextBatch(taskinfo.OwnerOf(p.Name))) {
		return false
	}

	if !slices.Contains(r.partitions, p) {
		r.partitions = append(r.partitions, p)
	}
	return true
}

// nextBatch estimates how many messages the next pop will take of the task, which is empty if it may be any.
func (m *messageMode) nextBatch(task string) int {
	if lines := m.set.waiters.linesFor(task); len(lines) > 0 {
		c := lines[0].Back().Value.(*Call)
		if c.phase.hasClaim() {
			return c.req.Batch - 1
		}
		return c.req.Batch
	}

	r := &m.reservations
	if time.Now().Before(r.expectedUntil) && knowsTask(r.expectedTasks, task) {
		return r.spare
	}
	return 0
}

// endReservingClaim wakes the peers unless the claim's round has taken everything.
func (m *messageMode) endReservingClaim(claim *messageClaim) {
	r := &m.reservations
	r.inFlight--
	r.isBehind = !claim.result.Drained
	r.spare = claim.Call.req.Batch - len(claim.result.Messages)
	r.expectedUntil = time.Now().Add(m.d.timing.Reservation)
	r.expectedTasks = claim.Call.req.Tasks
	if r.isBehind || claim.result.LeavesLimited {
		m.wakePeers(claim.reserved)
	}
}

// reviewReservations gives up those for which no claim is in sight.
func (m *messageMode) reviewReservations() {
	r := &m.reservations
	switch {
	case len(r.partitions) == 0:
	case !r.isBehind && r.inFlight > 0:
	case !r.isBehind && r.spare > 0 && time.Now().Before(r.expectedUntil):
		m.set.setAlarm(&r.expiry, r.expectedUntil, func() {})
	default:
		m.wakePeers(r.partitions)
		r.partitions = nil
	}
}

func (m *messageMode) wakePeers(partitions []*catalog.Partition) {
	for _, p := range partitions {
		m.d.hints.Wake(m.set.queue.Tenant, m.set.queue.Name, p.Name)
	}
}
