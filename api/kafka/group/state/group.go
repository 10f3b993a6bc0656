// Package state holds the rules of Kafka's two group protocols, as functions without I/O.
//
// # The classic protocol
//
//	Empty -> PreparingRebalance -> CompletingRebalance -> Stable
//
// Members join while a rebalance is being prepared. When all have joined, or the rebalance times out, a new generation
// begins. The group is stable once its leader has sent the assignments. A change of members starts the next rebalance.
//
// # The consumer protocol
//
//	Empty -> Reconciling <-> Stable
//
// The broker assigns the partitions (KIP-848). Each change of members or topics begins a generation, with a target for
// each member. Members reach theirs one by one, in their heartbeats, and keep reading meanwhile. A partition moves only
// after its owner has given it up or has been removed. All members of a group use the same protocol.
//
// Refusals are errors of the kerr package.
package state

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Limits of a group.
const (
	// MaxMembers includes pending members.
	MaxMembers = 1000
	// MinSession is the shortest session timeout that a member may ask for.
	MinSession = 6 * time.Second
	// MaxSession is the longest.
	MaxSession = 30 * time.Minute
	// MaxRebalance replaces longer rebalance timeouts.
	MaxRebalance = time.Hour
	// MaxProtocols is the number of assignment strategies that a member may offer.
	MaxProtocols = 16
	// MaxMemberBytes bounds a member's metadata, and also its assignment.
	MaxMemberBytes = 1 << 20
	// MaxGroupBytes bounds the metadata of all members, and also their assignments.
	MaxGroupBytes = 32 << 20
	// InitialDelay is how long the first rebalance of an empty group waits for one more member.
	InitialDelay = 500 * time.Millisecond
)

// noGeneration is the generation of a request whose sender is not a member.
const noGeneration = -1

// Phase is the state of a group, under the name that Kafka gives it.
type Phase string

// The phases. Dead describes a group that does not exist, and is never stored.
const (
	Empty       Phase = "Empty"
	Preparing   Phase = "PreparingRebalance"
	Completing  Phase = "CompletingRebalance"
	Reconciling Phase = "Reconciling"
	Stable      Phase = "Stable"
	Dead        Phase = "Dead"
)

// Group is the membership of one consumer group.
type Group struct {
	// Phase is Empty exactly if all members are pending.
	Phase Phase
	// Generation rises with each completed join phase.
	Generation int32
	// ProtocolType is the same for all members. It is "consumer" for consumers.
	ProtocolType string
	// Protocol is the assignment strategy of the generation, and Leader the ID of the member that applies it.
	Protocol, Leader string
	// Assigned says that the leader has sent the generation's assignments.
	Assigned bool
	// Deadline is when members that have not joined, or later not synced, are removed. It is zero if none is awaited.
	Deadline time.Time
	// NotBefore is the end of the initial delay, or zero.
	NotBefore time.Time
	// Members are in order of arrival.
	Members []*Member
	// Topics are those in which Kafka clients have set the group's offsets or, if there are none, as after a seek,
	// those in which it exists. They are loaded only for a sender whose grants must be checked.
	Topics []string
	// Failure, unless nil, says why the transition must not be stored.
	Failure error
}

// Member is one client of a group.
type Member struct {
	// ID is chosen by the broker and never reused, except in the consumer protocol.
	ID string
	// InstanceID is empty unless the member is static.
	InstanceID string
	// ClientID and Host describe the client.
	ClientID, Host string
	// Session and Rebalance are the member's timeouts.
	Session, Rebalance time.Duration
	// Protocols are the member's assignment strategies, the preferred one first.
	Protocols []string
	// Digest and Size stand for the protocols and their metadata. In the consumer protocol, Digest holds Consumer.
	Digest []byte
	Size   int
	// Consumer is nil in the classic protocol.
	Consumer *Consumer
	// Pending says that the client has been given its ID, and has not joined with it yet.
	Pending bool
	// Joined says that the member has joined the rebalance that is being prepared.
	Joined bool
	// Synced says that the member has asked for its assignment in this generation.
	Synced bool
	// SeenAt is the time of the last heartbeat.
	SeenAt time.Time
	// Subscription is the stored metadata of the preferred protocol. It is loaded like Group.Topics.
	Subscription []byte

	// The remaining fields are results of a transition, to be stored. They are never loaded.

	// Metadata, unless nil, is the new metadata of each protocol.
	Metadata [][]byte
	// Assignment, unless nil, is the new assignment.
	Assignment []byte
	// Replaces is the previous ID of a static member that has restarted.
	Replaces string
}

// Unchanged reports whether a transition has left the member as it was, when before is its earlier copy or nil.
func (m *Member) Unchanged(before *Member) bool {
	if before == nil || m.Metadata != nil || m.Assignment != nil {
		return false
	}

	// The other fields change only in a join, which also renews the session.
	return m.SeenAt.Equal(before.SeenAt) &&
		m.Pending == before.Pending && m.Joined == before.Joined && m.Synced == before.Synced
}

// Identity is how a request names its sender.
type Identity struct {
	// MemberID is empty for a client that is not a member.
	MemberID string
	// InstanceID is empty unless the member is static.
	InstanceID string
}

// Clone returns a copy that transitions of g do not change.
func (g *Group) Clone() *Group {
	clone := *g
	clone.Members = make([]*Member, len(g.Members))
	for i, m := range g.Members {
		copied := *m
		clone.Members[i] = &copied
	}
	return &clone
}

// Member returns the member with that ID, which may be pending, or nil.
func (g *Group) Member(id string) *Member {
	return g.find(func(m *Member) bool { return m.ID == id })
}

// CheckHeartbeat returns the response to a heartbeat.
func (g *Group) CheckHeartbeat(who Identity, generation int32) error {
	if _, err := g.current(who, generation); err != nil {
		return err
	}
	if g.Phase == Preparing {
		return kerr.RebalanceInProgress
	}
	return nil
}

// CheckCommit returns nil if the sender may commit offsets. Members may do so while a rebalance is being prepared,
// because their partitions have no other owner before the next generation.
func (g *Group) CheckCommit(who Identity, generation int32, partitions ...Partition) error {
	if g.admitsNonMember(who, generation) {
		return nil
	}
	if g.UsesConsumerProtocol() {
		return g.CheckEpoch(who.MemberID, generation, partitions...)
	}

	if _, err := g.current(who, generation); err != nil {
		return err
	}
	if g.Phase == Completing {
		return kerr.RebalanceInProgress
	}
	return nil
}

// CheckTransactionalCommit is CheckCommit for a transaction, which may commit in any phase. It may also name no sender
// at all while the group has members, because older versions of the request have no fields for one.
func (g *Group) CheckTransactionalCommit(who Identity, generation int32, partitions ...Partition) error {
	if g.admitsNonMember(who, generation) {
		return nil
	}

	isAnonymous := who == Identity{}
	if g.UsesConsumerProtocol() {
		if isAnonymous && generation == noGeneration {
			return nil
		}
		return g.checkEpochInTransaction(who.MemberID, generation, partitions)
	}

	if isAnonymous && generation < 0 {
		return nil
	}
	_, err := g.current(who, generation)
	return err
}

// admitsNonMember reports whether an administrator, or a consumer that assigns its own partitions, may commit. They
// have no generation, and may commit while the group is empty, whatever IDs they send.
func (g *Group) admitsNonMember(who Identity, generation int32) bool {
	if generation >= 0 || g.Phase != Empty {
		return false
	}

	// In the consumer protocol, a client has an ID without being a member. But so has one that a seek has evicted.
	wasEvicted := g.ProtocolType == "" && g.Generation > 0
	return who.MemberID == "" || !wasEvicted
}

// Leave removes a member. An administrator may name a static member by its instance ID alone.
func (g *Group) Leave(who Identity, now time.Time) error {
	if static := g.static(who.InstanceID); static != nil && who.MemberID == "" {
		who.MemberID = static.ID
	}

	leaving, err := g.identify(who)
	if err != nil {
		return err
	}

	g.remove(now, func(m *Member) bool { return m == leaving })
	g.completeJoin(now)
	return nil
}

// identify returns the sender, which may be pending.
func (g *Group) identify(who Identity) (*Member, error) {
	m := g.Member(who.MemberID)
	if who.InstanceID != "" {
		m = g.static(who.InstanceID)
	}

	if m == nil {
		return nil, kerr.UnknownMemberID
	}
	if m.ID != who.MemberID {
		return nil, kerr.FencedInstanceID
	}
	return m, nil
}

// current returns the sender if it is a member and knows the current generation.
func (g *Group) current(who Identity, generation int32) (*Member, error) {
	m, err := g.identify(who)
	if err != nil {
		return nil, err
	}
	if m.Pending || m.Consumer != nil {
		return nil, kerr.UnknownMemberID
	}
	if generation != g.Generation {
		return nil, kerr.IllegalGeneration
	}
	return m, nil
}

func (g *Group) static(instanceID string) *Member {
	if instanceID == "" {
		return nil
	}
	return g.find(func(m *Member) bool { return m.InstanceID == instanceID })
}

func (g *Group) find(matches func(*Member) bool) *Member {
	i := slices.IndexFunc(g.Members, matches)
	if i < 0 {
		return nil
	}
	return g.Members[i]
}

// active returns the members that are not pending.
func (g *Group) active() []*Member {
	return slices.DeleteFunc(slices.Clone(g.Members), func(m *Member) bool { return m.Pending })
}
