package state

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/group/assign"
)

// The epochs with which a member joins, leaves, and leaves for a restart while it keeps its partitions.
const (
	JoinEpoch  = 0
	LeaveEpoch = -1
	AwayEpoch  = -2
)

// MaxPartitions bounds the partitions of all topics of a group in the consumer protocol.
const MaxPartitions = 100_000

// ErrOtherProtocol makes a new member retry until the members of the other protocol have left.
var ErrOtherProtocol = Refuse(kerr.CoordinatorLoadInProgress,
	"the group has members with another group.protocol; this one will join when they have left")

// refusal is an error code with its cause.
type refusal struct {
	code  *kerr.Error
	cause string
}

func (r *refusal) Error() string { return r.cause }

func (r *refusal) Unwrap() error { return r.code }

// Refuse returns a refusal whose text is for the client.
func Refuse(code *kerr.Error, format string, args ...any) error {
	return &refusal{code: code, cause: fmt.Sprintf(format, args...)}
}

// Beat is a ConsumerGroupHeartbeat request. A nil field is unchanged since the last one.
type Beat struct {
	Identity
	// Epoch is the member's, or one of the constants.
	Epoch int32
	// ClientID and Host describe the client.
	ClientID, Host string
	// Rebalance is how long the member may take to give up partitions. It is negative if unchanged.
	Rebalance time.Duration
	// Names and Regex are as in Subscription.
	Names []string
	Regex *string
	// Assignor and Rack are as in Consumer.
	Assignor, Rack *string
	// Owned is what the member is reading. Its topics have no names.
	Owned assign.Set

	// Restricted is as in Consumer.
	Restricted bool
	// Resolved, unless nil, is a subscription that the broker has just looked up, and Topics is the result.
	Resolved *Subscription
	Topics   []assign.Sized
}

// Reply is the response to a Beat.
type Reply struct {
	// MemberID and Epoch are for the member's next requests.
	MemberID string
	Epoch    int32
	// Assignment is nil if it is unchanged.
	Assignment assign.Set
}

// Check refuses a request that no group would accept.
func (b *Beat) Check() error {
	switch {
	case b.MemberID == "":
		return Refuse(kerr.InvalidRequest, "the member ID is empty")
	case b.Epoch < AwayEpoch:
		return Refuse(kerr.InvalidRequest, "the member epoch is below -2")
	case b.Epoch == JoinEpoch && (!b.isFull() || len(b.Owned) > 0):
		return Refuse(kerr.InvalidRequest,
			"a member joins with a rebalance timeout, a subscription and an empty list of partitions")
	case b.Assignor != nil && *b.Assignor != assign.Uniform && *b.Assignor != assign.Range:
		return Refuse(kerr.UnsupportedAssignor, "set group.remote.assignor to uniform or range")
	}
	return nil
}

// isFull reports whether the member has sent everything, as it does after an error. It then needs its assignment.
func (b *Beat) isFull() bool {
	return b.Rebalance >= 0 && (b.Names != nil || b.Regex != nil) && b.Owned != nil
}

// Subscription returns what the member subscribes to after this request.
func (b *Beat) Subscription(stored Subscription) Subscription {
	if b.Epoch == JoinEpoch {
		stored = Subscription{}
	}
	if b.Names != nil {
		stored.Names = b.Names
	}
	if b.Regex != nil {
		stored.Regex = *b.Regex
	}
	return stored
}

// applyTo returns the member's state after the request, and whether that needs another assignment.
func (b *Beat) applyTo(before *Consumer) (after Consumer, reassigns bool) {
	after = *before
	after.Subscription = b.Subscription(before.Subscription)
	after.Restricted = b.Restricted
	if b.Resolved != nil && after.Equal(*b.Resolved) { // otherwise the next heartbeat looks the topics up again
		after.Topics = b.Topics
	}
	if b.Epoch == JoinEpoch {
		after.Assignor = ""
	}
	if b.Assignor != nil {
		after.Assignor = *b.Assignor
	}
	if b.Rack != nil {
		after.Rack = *b.Rack
	}

	sameTopics := after.Equal(before.Subscription) && slices.Equal(after.Topics, before.Topics)
	return after, !sameTopics || after.Assignor != before.Assignor
}

// Unchanged answers a heartbeat that only renews its session. The group may be a little outdated, so the reply never
// gives the member a partition.
func (g *Group) Unchanged(b *Beat) (reply Reply, isUnchanged bool) {
	m, err := g.identify(b.Identity)
	if err != nil || m.Consumer == nil || !m.Consumer.isSettled(g.Generation) || b.Epoch != m.Consumer.Epoch {
		return reply, false
	}

	after, reassigns := b.applyTo(m.Consumer)
	sameTimeout := b.Rebalance < 0 || min(b.Rebalance, MaxRebalance) == m.Rebalance
	sameOwned := after.ToldAt.IsZero() && b.ownsExactly(after.Assigned)
	if reassigns || after.Rack != m.Consumer.Rack || !sameTimeout || !sameOwned || b.isFull() && len(b.Owned) > 0 {
		return reply, false
	}

	reply = Reply{MemberID: m.ID, Epoch: b.Epoch}
	if b.isFull() {
		reply.Assignment = assign.Set{}
	}
	return reply, true
}

// Beat applies a request that has passed Check. A refusal changes nothing.
func (g *Group) Beat(b *Beat, now time.Time) (Reply, error) {
	if b.Epoch < JoinEpoch {
		return Reply{MemberID: b.MemberID, Epoch: b.Epoch}, g.depart(b, now)
	}

	m, err := g.sender(b)
	if err != nil {
		return Reply{}, err
	}
	after, reassigns := b.applyTo(m.Consumer)
	isNew := !slices.Contains(g.Members, m)
	if reassigns || isNew {
		if err := g.admitConsumer(m, &after); err != nil {
			return Reply{}, err
		}
	}

	m.renew(b, &after, now)
	if isNew {
		g.Members = append(g.active(), m) // pending classic members start again
	}
	if reassigns || isNew {
		g.shareTopics(b, &after)
		g.reassign()
	}

	told := after.Assigned
	g.reconcile(m, b, now)
	mustTell := after.noteTold(told, b.Owned, now)
	m.encode()
	g.summarize()

	reply := Reply{MemberID: m.ID, Epoch: after.Epoch}
	if b.isFull() || mustTell || b.Epoch != after.Epoch && !b.ownsExactly(after.Assigned) {
		reply.Assignment = append(assign.Set{}, after.Assigned...)
	}
	return reply, nil
}

// shareTopics passes the result of a lookup to the members that would find the same, so that one change of topics
// begins one generation.
func (g *Group) shareTopics(b *Beat, from *Consumer) {
	if b.Resolved == nil || !from.Equal(*b.Resolved) {
		return
	}
	for _, m := range g.Members {
		if from.sharesTopics(m.Consumer) && !slices.Equal(m.Consumer.Topics, from.Topics) {
			m.Consumer.Topics = from.Topics
			m.encode()
		}
	}
}

// noteTold reports whether the member needs its assignment, which was the given one before. An unconfirmed one is
// repeated, because it may have gone to a request that the client had given up.
func (c *Consumer) noteTold(before, owned assign.Set, now time.Time) (mustTell bool) {
	if owned != nil && owned.Equal(before) {
		c.ToldAt = time.Time{}
	}
	isOverdue := !c.ToldAt.IsZero() && now.Sub(c.ToldAt).Abs() > 3*HeartbeatInterval
	if c.Assigned.Equal(before) && !isOverdue {
		return false
	}
	c.ToldAt = now
	return true
}

// ownsExactly is also true if the request does not say what the member owns.
func (b *Beat) ownsExactly(partitions assign.Set) bool {
	return b.Owned == nil || b.Owned.Equal(partitions)
}

// renew copies a request to its member. A static member that has restarted gets its new ID.
func (m *Member) renew(b *Beat, after *Consumer, now time.Time) {
	if m.ID != b.MemberID {
		m.Replaces = m.ID
		m.ID = b.MemberID
	}
	if b.Rebalance >= 0 {
		m.Rebalance = min(b.Rebalance, MaxRebalance)
	}
	m.ClientID = b.ClientID
	m.Host = b.Host
	m.SeenAt = now
	m.Consumer = after
}

// depart removes a member, or keeps a static one's partitions for its successor until its session ends.
func (g *Group) depart(b *Beat, now time.Time) error {
	m, err := g.consumer(b.Identity)
	if err != nil {
		return err
	}
	if b.Epoch == LeaveEpoch || m.InstanceID == "" {
		g.remove(now, func(other *Member) bool { return other == m })
		return nil
	}

	m.Consumer.Epoch = AwayEpoch
	m.Consumer.PreviousEpoch = JoinEpoch
	m.Consumer.endRevocation()
	m.encode()
	g.summarize()
	return nil
}
