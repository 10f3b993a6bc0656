package kafkanode

import (
	"slices"
	"sync"
	"time"
)

const (
	// ReadEvery is how often a broker reads the registry. It is shorter than the default drain delay, so that a
	// draining broker leads nothing by the time it closes, even with the mesh off.
	ReadEvery = 2 * time.Second
	// Spread is the time in which every broker learns what one has learned.
	Spread = 2 * ReadEvery
)

// Roster decides which nodes lead and which are listed, so that no broker omits a node that another names as a leader.
// A node is listed for Spread before it leads, and for Spread after it has stopped. It is safe for concurrent use.
type Roster struct {
	mu sync.Mutex // guards entries
	// entries are in the order in which the nodes began to serve.
	entries []rosterEntry
}

type rosterEntry struct {
	node Node
	// startedAt is zero for a node that served before the roster was made.
	startedAt time.Time
	// stoppedAt is zero while the node serves.
	stoppedAt time.Time
}

// NewRoster takes the nodes that already serve, and so may lead at once.
func NewRoster(established []Node) *Roster {
	roster := &Roster{}
	for _, node := range established {
		roster.entries = append(roster.entries, rosterEntry{node: node})
	}
	return roster
}

// Update takes the nodes that serve. It returns those that may lead, which always include the one that has served
// longest, and those that Metadata lists.
func (r *Roster) Update(serving []Node, now time.Time) (leaders, listed []Node) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.noteStops(serving, now)
	r.noteStarts(serving, now)

	for _, entry := range r.entries {
		listed = append(listed, entry.node)
		known := now.Sub(entry.startedAt) >= Spread
		if entry.stoppedAt.IsZero() && (known || len(leaders) == 0) {
			leaders = append(leaders, entry.node)
		}
	}
	return leaders, listed
}

func (r *Roster) noteStops(serving []Node, now time.Time) {
	for i, entry := range r.entries {
		serves := slices.ContainsFunc(serving, func(n Node) bool { return n.Address == entry.node.Address })
		if !serves && entry.stoppedAt.IsZero() {
			r.entries[i].stoppedAt = now
		}
	}

	r.entries = slices.DeleteFunc(r.entries, func(e rosterEntry) bool {
		return !e.stoppedAt.IsZero() && now.Sub(e.stoppedAt) >= Spread
	})
}

// noteStarts also updates IDs. A node that returns counts as new, because another broker may already omit it.
func (r *Roster) noteStarts(serving []Node, now time.Time) {
	for _, node := range serving {
		i := slices.IndexFunc(r.entries, func(e rosterEntry) bool { return e.node.Address == node.Address })
		if i >= 0 && r.entries[i].stoppedAt.IsZero() {
			r.entries[i].node = node
			continue
		}

		if i >= 0 {
			r.entries = slices.Delete(r.entries, i, i+1)
		}
		r.entries = append(r.entries, rosterEntry{node: node, startedAt: now})
	}
}
