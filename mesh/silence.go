package mesh

import (
	"slices"
	"time"

	"github.com/google/uuid"
)

const (
	// beaconSlack is how late a beacon may be before its sender counts as silent.
	beaconSlack = 100 * time.Millisecond
	// neighbourCount is how many peers get a beacon every second in a mesh of any size.
	neighbourCount = 2
)

// Silence describes a peer that has missed a beacon, or is dead.
type Silence struct {
	StartID uuid.UUID
	// For is the time since its last frame.
	For time.Duration
	// Dead says that its state is StateDead.
	Dead bool
}

// Silent returns the peers that are overdue, in no order. It is the earliest sign of a frozen peer, and the least
// certain: one lost datagram or a busy machine can cause it. Check with the database before acting on it.
func (m *Mesh) Silent() []Silence {
	now := time.Since(m.base)
	var silent []Silence
	for start, way := range m.routes.Load().byStart {
		unheard := now - time.Duration(way.peer.heard.Load())
		if way.isSilent(unheard) {
			silent = append(silent, Silence{StartID: start, For: unheard, Dead: way.state == StateDead})
		}
	}
	return silent
}

func (r route) isSilent(unheard time.Duration) bool {
	if !r.state.listed() {
		return r.state == StateDead
	}
	return r.silentAfter > 0 && unheard > r.silentAfter
}

// silentAfter is how long a peer may go without a frame in a mesh with the given interval between rounds.
func silentAfter(p *peer, neighbours []*peer, round time.Duration) time.Duration {
	switch {
	case p.version < 2:
		return 0
	case slices.Contains(neighbours, p):
		return beaconInterval + beaconSlack
	}
	return round + beaconSlack
}

// neighbours returns the listed peers that follow this broker in the ring of start ids. Every broker is the neighbour
// of neighbourCount others, which notice its silence as early as in a small mesh.
func (t *table) neighbours(self uuid.UUID) []*peer {
	var ring []*peer
	for _, p := range t.peers {
		if p.state.listed() && p.version >= 2 {
			ring = append(ring, p)
		}
	}

	compare := func(p *peer, start uuid.UUID) int { return slices.Compare(p.start[:], start[:]) }
	slices.SortFunc(ring, func(a, b *peer) int { return compare(a, b.start) })
	next, _ := slices.BinarySearchFunc(ring, self, compare)
	ring = slices.Concat(ring[next:], ring[:next])
	return ring[:min(len(ring), neighbourCount)]
}
