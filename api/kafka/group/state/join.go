package state

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Join is a JoinGroup request.
type Join struct {
	Identity
	// NewID becomes the member's ID if it has none.
	NewID string
	// RequireID makes a new dynamic member repeat its request with its ID, so that a lost response leaves no member
	// behind. Clients expect that from version 4 on.
	RequireID bool
	// CanSkipAssignment says that the client can lead without assigning, from version 9 on.
	CanSkipAssignment bool
	// ClientID and Host describe the client.
	ClientID, Host string
	// Session and Rebalance are the member's timeouts.
	Session, Rebalance time.Duration
	// ProtocolType must be that of the other members.
	ProtocolType string
	// Protocols are the assignment strategies, the preferred one first.
	Protocols []string
	// Metadata has an entry for each protocol.
	Metadata [][]byte
}

// Joined is the outcome of a join.
type Joined struct {
	// MemberID is also set with MEMBER_ID_REQUIRED.
	MemberID string
	// Waits says that the join phase is not over. Generation is then the one that is ending, and the rest is empty.
	Waits bool
	// Generation, ProtocolType, Protocol and Leader are as in Group.
	Generation                     int32
	ProtocolType, Protocol, Leader string
	// SkipAssignment tells a restarted static leader that the assignments stand.
	SkipAssignment bool
}

// Check refuses a request that no group would accept.
func (j *Join) Check() error {
	switch {
	case j.Session < MinSession || j.Session > MaxSession:
		return kerr.InvalidSessionTimeout
	case j.ProtocolType == "" || len(j.Protocols) == 0:
		return kerr.InconsistentGroupProtocol
	case len(j.Protocols) > MaxProtocols || j.size() > MaxMemberBytes:
		return kerr.InvalidRequest
	}
	return nil
}

// Join adds or updates a member. The request must have passed Check.
func (g *Group) Join(j *Join, now time.Time) (Joined, error) {
	if g.UsesConsumerProtocol() {
		if err := g.becomeClassic(j); err != nil {
			return Joined{}, err
		}
	}

	m := g.static(j.InstanceID)
	if j.MemberID != "" {
		var err error
		if m, err = g.identify(j.Identity); err != nil {
			return Joined{}, err
		}
	}
	if err := g.admit(j, m); err != nil {
		return Joined{}, err
	}
	g.ProtocolType = j.ProtocolType

	switch {
	case m == nil:
		m = &Member{ID: j.NewID, InstanceID: j.InstanceID, Session: j.Session, SeenAt: now, Pending: true}
		g.Members = append(g.Members, m)
		if j.RequireID && j.InstanceID == "" {
			return Joined{MemberID: m.ID}, kerr.MemberIDRequired
		}
		return g.joinFirst(j, m, now), nil
	case m.Pending:
		return g.joinFirst(j, m, now), nil
	case j.MemberID == "":
		return g.joinRestarted(j, m, now), nil
	default:
		return g.joinAgain(j, m, now), nil
	}
}

// AwaitJoin returns the outcome of a join that began to wait in the given generation.
func (g *Group) AwaitJoin(who Identity, generation int32) (Joined, error) {
	m, err := g.identify(who)
	if err != nil {
		return Joined{}, err
	}
	if g.Generation == generation {
		return Joined{MemberID: m.ID, Waits: true, Generation: generation}, nil
	}
	return g.joined(m), nil
}

// admit checks the request against the members other than its sender, which is nil if it is new.
func (g *Group) admit(j *Join, sender *Member) error {
	others := slices.DeleteFunc(g.active(), func(m *Member) bool { return m == sender })
	if g.Phase != Empty && j.ProtocolType != g.ProtocolType || len(supportedByAll(j.Protocols, others)) == 0 {
		return kerr.InconsistentGroupProtocol
	}

	size := j.size()
	for _, m := range others {
		size += m.Size
	}
	if size > MaxGroupBytes || sender == nil && len(g.Members) >= MaxMembers {
		return kerr.GroupMaxSizeReached
	}
	return nil
}

func (g *Group) joinFirst(j *Join, m *Member, now time.Time) Joined {
	m.update(j, now)
	if !g.NotBefore.IsZero() {
		g.NotBefore = now.Add(InitialDelay)
	}
	return g.joinRebalance(m, now)
}

// joinAgain repeats the last response to a member that may have missed it. A leader that joins a stable group wants to
// assign again, for example because a topic has grown.
func (g *Group) joinAgain(j *Join, m *Member, now time.Time) Joined {
	changed := m.update(j, now)
	if changed || g.Phase == Preparing || g.Phase == Stable && m.ID == g.Leader {
		return g.joinRebalance(m, now)
	}
	return g.joined(m)
}

// joinRestarted gives a static member a new ID, which fences the previous process. A stable group does not rebalance.
func (g *Group) joinRestarted(j *Join, m *Member, now time.Time) Joined {
	m.Replaces = m.ID
	m.ID = j.NewID
	m.update(j, now)
	if g.Leader == m.Replaces {
		g.Leader = m.ID
	}

	// While a rebalance is completing, the leader may be assigning partitions to the previous ID.
	if g.Phase != Stable || g.selectProtocol() != g.Protocol {
		return g.joinRebalance(m, now)
	}

	joined := g.joined(m)
	if g.Leader == m.ID && j.CanSkipAssignment {
		joined.SkipAssignment = true
	} else if g.Leader == m.ID {
		joined.Leader = m.Replaces // an older client must take itself for a follower
	}
	return joined
}

func (g *Group) joinRebalance(m *Member, now time.Time) Joined {
	g.prepareRebalance(now)
	m.Joined = true
	g.completeJoin(now)

	if g.Phase == Preparing {
		return Joined{MemberID: m.ID, Waits: true, Generation: g.Generation}
	}
	return g.joined(m)
}

func (g *Group) joined(m *Member) Joined {
	return Joined{
		MemberID:     m.ID,
		Generation:   g.Generation,
		ProtocolType: g.ProtocolType,
		Protocol:     g.Protocol,
		Leader:       g.Leader,
	}
}

// update copies the request to the member, and reports whether its protocols or their metadata have changed.
func (m *Member) update(j *Join, now time.Time) (changed bool) {
	m.ClientID = j.ClientID
	m.Host = j.Host
	m.Session = j.Session
	m.Rebalance = min(j.Rebalance, MaxRebalance)
	if j.Rebalance <= 0 { // version 0 has no such field
		m.Rebalance = j.Session
	}
	m.Pending = false
	m.SeenAt = now

	digest := j.digest()
	if bytes.Equal(digest, m.Digest) {
		return false
	}

	m.Protocols = j.Protocols
	m.Metadata = j.Metadata
	m.Digest = digest
	m.Size = j.size()
	return true
}

func (j *Join) size() int {
	size := 0
	for _, metadata := range j.Metadata {
		size += len(metadata)
	}
	return size
}

func (j *Join) digest() []byte {
	hash := sha256.New()
	for i, name := range j.Protocols {
		hash.Write(fmt.Appendf(nil, "%q %d ", name, len(j.Metadata[i])))
		hash.Write(j.Metadata[i])
	}
	return hash.Sum(nil)
}
