package state

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Sync is a SyncGroup request.
type Sync struct {
	Identity
	// Generation is the one that the sender has joined.
	Generation int32
	// ProtocolType and Protocol are checked unless they are empty.
	ProtocolType, Protocol string
	// Assignments are by member ID. Only those of the leader count.
	Assignments map[string][]byte
}

// CheckSync refuses what Sync would refuse, and reports whether Sync would store the request's assignments.
func (g *Group) CheckSync(s *Sync) (assigns bool, err error) {
	if _, err := g.current(s.Identity, s.Generation); err != nil {
		return false, err
	}
	if s.ProtocolType != "" && s.ProtocolType != g.ProtocolType || s.Protocol != "" && s.Protocol != g.Protocol {
		return false, kerr.InconsistentGroupProtocol
	}
	if g.Phase == Preparing {
		return false, kerr.RebalanceInProgress
	}

	total := 0
	for _, assignment := range s.Assignments {
		total += len(assignment)
		if len(assignment) > MaxMemberBytes || total > MaxGroupBytes {
			return false, kerr.InvalidRequest
		}
	}
	return g.Phase == Completing && s.MemberID == g.Leader, nil
}

// Sync notes that a member wants its assignment, which is ready once the group is Assigned.
func (g *Group) Sync(s *Sync, now time.Time) error {
	assigns, err := g.CheckSync(s)
	if err != nil {
		return err
	}

	sender := g.Member(s.MemberID)
	sender.Synced = true
	sender.SeenAt = now

	if assigns {
		for _, m := range g.active() {
			m.Assignment = append([]byte{}, s.Assignments[m.ID]...) // empty for a member that was left out
		}
		g.Phase = Stable
		g.Assigned = true
	}

	if g.find(func(m *Member) bool { return !m.Pending && !m.Synced }) == nil {
		g.Deadline = time.Time{}
	}
	return nil
}

// AwaitSync reports whether a sync must keep waiting. A member gets an assignment that was made while it waited, even
// if the next rebalance has begun: cooperative members need it to know what to give up.
func (g *Group) AwaitSync(who Identity, generation int32) (waits bool, err error) {
	if _, err := g.identify(who); err != nil {
		return false, err
	}
	if g.Generation != generation || g.Phase == Preparing && !g.Assigned {
		return false, kerr.RebalanceInProgress
	}
	return !g.Assigned, nil
}
