package state

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/group/assign"
)

// reassign begins a generation of the consumer protocol, and gives each member its target.
func (g *Group) reassign() {
	g.Generation = g.nextGeneration()
	g.ProtocolType = ConsumerType
	g.Leader = ByBroker
	g.Protocol = g.selectAssignor()
	if len(g.Members) == 0 {
		return
	}

	members := make([]assign.Member, len(g.Members))
	for i, m := range g.Members {
		c := m.Consumer
		members[i] = assign.Member{ID: m.ID, InstanceID: m.InstanceID, Topics: c.Topics, Previous: c.Target}
	}
	targets, err := assign.Assign(g.Protocol, members)
	if err != nil {
		g.Failure = err
		return
	}

	for _, m := range g.Members {
		if !m.Consumer.Target.Equal(targets[m.ID]) {
			m.Consumer.Target = targets[m.ID]
			m.encode()
		}
	}
}

// selectAssignor returns the one that most members ask for.
func (g *Group) selectAssignor() string {
	votes := map[string]int{}
	for _, m := range g.Members {
		votes[m.Consumer.Assignor]++
	}
	if votes[assign.Range] > votes[assign.Uniform] {
		return assign.Range
	}
	return assign.Uniform
}

// reconcile takes the sender one step toward its target. It first gives up what it must, and keeps its epoch until it
// has confirmed that. Then it gets those partitions of its target that no other member holds.
func (g *Group) reconcile(m *Member, b *Beat, now time.Time) {
	c := m.Consumer
	if len(c.Revoking) > 0 && (b.Owned == nil || slices.ContainsFunc(c.Revoking, b.Owned.Has)) {
		return
	}
	c.endRevocation()

	lost := c.Assigned.Without(c.Target)
	if len(lost) > 0 && b.Epoch != JoinEpoch { // a joining member has given up everything
		c.Assigned = c.Assigned.Without(lost)
		c.Revoking = lost
		c.RevokeBy = now.Add(m.Rebalance)
		return
	}

	if c.Epoch != g.Generation {
		c.PreviousEpoch = b.Epoch
		c.Epoch = g.Generation
	}
	if !c.Assigned.Equal(c.Target) {
		c.setAssigned(slices.DeleteFunc(slices.Clone(c.Target), g.heldByOthers(m)))
	}
}

func (c *Consumer) endRevocation() {
	c.endTenures(c.Revoking)
	c.Revoking = nil
	c.RevokeBy = time.Time{}
}

// heldByOthers compares topics by name. Clients fetch and commit by name, so one that has not heard of a topic's
// deletion would read its successor.
func (g *Group) heldByOthers(except *Member) func(assign.Partition) bool {
	held := map[Partition]bool{}
	for _, m := range g.Members {
		if m == except {
			continue
		}
		for _, p := range slices.Concat(m.Consumer.Assigned, m.Consumer.Revoking) {
			held[Partition{p.Name, p.Number}] = true
		}
	}
	return func(p assign.Partition) bool { return held[Partition{p.Name, p.Number}] }
}

// summarize derives the group's phase and deadline from its members.
func (g *Group) summarize() {
	g.Phase = Stable
	g.Deadline = time.Time{}
	if len(g.Members) == 0 {
		g.Phase = Empty
	}

	for _, m := range g.Members {
		c := m.Consumer
		if !c.isSettled(g.Generation) {
			g.Phase = Reconciling
		}
		if len(c.Revoking) > 0 && (g.Deadline.IsZero() || c.RevokeBy.Before(g.Deadline)) {
			g.Deadline = c.RevokeBy
		}
	}
}

// advanceConsumers is Advance for the consumer protocol.
func (g *Group) advanceConsumers(clock Clock) (expired int) {
	now := clock.Now
	if g.Phase == Preparing { // a broker of an earlier release has removed a member
		g.reassign()
	}
	for _, m := range g.Members {
		if latest := now.Add(m.Rebalance); m.Consumer.RevokeBy.After(latest) { // the clock was set back
			m.Consumer.RevokeBy = latest
			m.encode()
		}
	}

	expired = g.remove(now, func(m *Member) bool {
		isLate := len(m.Consumer.Revoking) > 0 && !now.Before(clock.extend(m.Consumer.RevokeBy))
		return isLate || !now.Before(clock.sessionEnd(m))
	})
	g.summarize()
	return expired
}

// becomeClassic prepares a group of the consumer protocol for a classic member. Static members that have left do not
// hold it up.
func (g *Group) becomeClassic(j *Join) error {
	if j.MemberID != "" {
		return kerr.UnknownMemberID
	}
	if len(g.Members) > 0 && j.ProtocolType != ConsumerType {
		return kerr.InconsistentGroupProtocol
	}
	if g.find(func(m *Member) bool { return m.Consumer.Epoch != AwayEpoch }) != nil {
		return ErrOtherProtocol
	}

	*g = Group{Phase: Empty, Generation: g.Generation}
	return nil
}
