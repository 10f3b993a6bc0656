package state

import (
	"math"
	"slices"
	"time"
)

// Clock is the time of a transition, by the database's clock.
type Clock struct {
	// Now is the current time.
	Now time.Time
	// Recovered is the end of the last known outage, or zero. Members could not send heartbeats before it, so their
	// sessions count from there.
	Recovered time.Time
}

// Advance applies the deadlines that have passed, and returns the number of members that it removed.
func (g *Group) Advance(clock Clock) (expired int) {
	if g.UsesConsumerProtocol() {
		return g.advanceConsumers(clock)
	}

	now := clock.Now
	expired = g.remove(now, func(m *Member) bool { return !now.Before(clock.sessionEnd(m)) })

	if !g.Deadline.IsZero() && !now.Before(clock.extend(g.Deadline)) {
		expired += g.timeOut(now)
	}

	g.completeJoin(now)
	return expired
}

// NextCheck returns a time before which Advance changes nothing.
func (g *Group) NextCheck(clock Clock) time.Time {
	times := []time.Time{clock.Now.Add(MaxSession)}
	for _, m := range g.Members {
		times = append(times, clock.sessionEnd(m))
	}
	if !g.Deadline.IsZero() {
		times = append(times, clock.extend(g.Deadline))
	}
	if !g.NotBefore.IsZero() {
		times = append(times, g.NotBefore)
	}
	return slices.MinFunc(times, time.Time.Compare)
}

func (c Clock) sessionEnd(m *Member) time.Time {
	return later(m.SeenAt, c.Recovered).Add(m.Session)
}

// extend moves a deadline past the last outage.
func (c Clock) extend(deadline time.Time) time.Time {
	return later(deadline, c.Recovered.Add(MinSession))
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// timeOut removes the members that the group has been waiting for. As in Kafka, a static member that misses a join
// phase keeps its place until its session ends.
func (g *Group) timeOut(now time.Time) (removed int) {
	if g.Phase != Preparing {
		g.Deadline = time.Time{}
		return g.remove(now, func(m *Member) bool { return !m.Pending && !m.Synced })
	}

	removed = g.remove(now, func(m *Member) bool { return !m.Pending && !m.Joined && m.InstanceID == "" })
	switch {
	case g.Phase == Empty:
	case g.find(hasJoined) == nil:
		g.Deadline = now.Add(g.rebalanceTimeout())
	default:
		g.beginGeneration(now)
	}
	return removed
}

// remove deletes members and starts a rebalance for the rest. Pending members cause none, and are not counted.
func (g *Group) remove(now time.Time, leaves func(*Member) bool) (removed int) {
	before := len(g.active())
	isAssignedByBroker := g.UsesConsumerProtocol()
	g.Members = slices.DeleteFunc(g.Members, leaves)
	after := len(g.active())

	switch {
	case after == before:
	case isAssignedByBroker:
		g.reassign()
		g.summarize()
	case after == 0:
		*g = Group{Phase: Empty, Generation: g.nextGeneration(), ProtocolType: g.ProtocolType, Members: g.Members}
	default:
		g.prepareRebalance(now)
	}
	return before - after
}

// prepareRebalance asks all members to join, unless they have been asked already.
func (g *Group) prepareRebalance(now time.Time) {
	if g.Phase == Preparing {
		return
	}
	if g.Phase == Empty {
		g.NotBefore = now.Add(InitialDelay)
	}

	g.Phase = Preparing
	g.Deadline = now.Add(g.rebalanceTimeout())
}

// completeJoin begins the next generation if nobody is awaited.
func (g *Group) completeJoin(now time.Time) {
	if g.Phase != Preparing || now.Before(g.NotBefore) {
		return
	}

	g.NotBefore = time.Time{}
	if g.find(func(m *Member) bool { return !m.Joined }) == nil {
		g.beginGeneration(now)
	}
}

// beginGeneration needs at least one member that has joined.
func (g *Group) beginGeneration(now time.Time) {
	if leader := g.Member(g.Leader); leader == nil || !leader.Joined {
		g.Leader = g.find(hasJoined).ID
	}

	g.Phase = Completing
	g.Generation = g.nextGeneration()
	g.Protocol = g.selectProtocol()
	g.Assigned = false
	g.NotBefore = time.Time{}
	g.Deadline = now.Add(g.rebalanceTimeout())

	for _, m := range g.Members {
		m.Joined = false
		m.Synced = false
	}
}

// nextGeneration wraps around, because a negative generation means "not a member".
func (g *Group) nextGeneration() int32 { return g.Generation%math.MaxInt32 + 1 }

func hasJoined(m *Member) bool { return m.Joined }

func (g *Group) rebalanceTimeout() time.Duration {
	var longest time.Duration
	for _, m := range g.active() {
		longest = max(longest, m.Rebalance)
	}
	return longest
}

// selectProtocol lets each member vote for its first protocol that all support. The oldest member breaks ties.
func (g *Group) selectProtocol() string {
	members := g.active()
	candidates := supportedByAll(members[0].Protocols, members)

	votes := map[string]int{}
	for _, m := range members {
		first := slices.IndexFunc(m.Protocols, func(name string) bool { return slices.Contains(candidates, name) })
		votes[m.Protocols[first]]++
	}
	return slices.MaxFunc(candidates, func(a, b string) int { return votes[a] - votes[b] })
}

func supportedByAll(protocols []string, members []*Member) []string {
	common := slices.Clone(protocols)
	for _, m := range members {
		common = slices.DeleteFunc(common, func(name string) bool { return !slices.Contains(m.Protocols, name) })
	}
	return common
}
