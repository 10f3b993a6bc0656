package mesh

import (
	"time"

	"github.com/google/uuid"
)

// registrationWait is how long the registry is read at each tick for a new node that it does not list. That covers an
// earlier release, which joins before it registers, and the first heartbeat after a failover.
const registrationWait = 6 * time.Second

// trusts applies Config.Trusts.
func (m *Mesh) trusts(start uuid.UUID) bool { return m.cfg.Trusts == nil || m.cfg.Trusts(start) }

// acceptsHints reports whether a frame's hints may reach the handler. A v1 frame does not name its origin, so it is
// accepted while any peer uses that version.
func (m *Mesh) acceptsHints(f *Frame) bool {
	routes := m.routes.Load()
	_, known := routes.byStart[f.Origin]
	if known || m.trusts(f.Origin) || f.Version == 1 && routes.hasV1 {
		return true
	}

	m.meters.drop(dropUnregistered)
	return false
}

// holdUnregistered takes the change of a node that is neither in the table nor trusted, and reports whether it did.
func (s *membership) holdUnregistered(c change, now time.Time) bool {
	name := c.node.name
	if _, known := s.table.peers[name]; known {
		return false
	}

	p, held := s.table.unregistered[name]
	if !held {
		p = &peer{state: StateAlive, since: now}
	}
	p.describe(c.node, s.table.ours)
	delete(s.table.unregistered, name)
	if s.m.trusts(p.start) {
		return false
	}

	if c.present {
		s.table.unregistered[name] = p
		s.m.Join()
	}
	return true
}

// admitRegistered makes peers of the held nodes that are trusted by now. The repair that follows makes up for their
// dropped hints.
func (s *membership) admitRegistered(now time.Time) {
	for name, p := range s.table.unregistered {
		if s.m.trusts(p.start) {
			delete(s.table.unregistered, name)
			s.apply(*s.table.joined(p.node, true, now))
		}
	}
}

// pollRegistrations asks for a reading of the registry if a held node is new.
func (s *membership) pollRegistrations(now time.Time) {
	for _, p := range s.table.unregistered {
		if now.Sub(p.since) < registrationWait {
			s.m.Join()
			return
		}
	}
}
