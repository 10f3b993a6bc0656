package state

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/group/assign"
)

// sender returns the member that a request is from. A new one is not in the group yet.
func (g *Group) sender(b *Beat) (*Member, error) {
	if b.Epoch == JoinEpoch {
		return g.joiner(b)
	}
	m, err := g.consumer(b.Identity)
	if err != nil {
		return nil, err
	}

	c := m.Consumer
	missedReply := b.Epoch == c.PreviousEpoch && b.Owned != nil && len(b.Owned.Without(c.Assigned)) == 0
	if b.Epoch != c.Epoch && !missedReply {
		return nil, Refuse(kerr.FencedMemberEpoch,
			"the member has epoch %d, not %d; it must give up its partitions and join again", c.Epoch, b.Epoch)
	}
	return m, nil
}

func (g *Group) joiner(b *Beat) (*Member, error) {
	if g.Phase != Empty && g.ProtocolType != ConsumerType {
		return nil, Refuse(kerr.GroupIDNotFound, "the group's members are not consumers; choose another group.id")
	}
	if g.Phase != Empty && !g.UsesConsumerProtocol() {
		return nil, ErrOtherProtocol
	}

	known, static := g.Member(b.MemberID), g.static(b.InstanceID)
	switch {
	case static != nil && static != known && static.Consumer.Epoch != AwayEpoch:
		return nil, Refuse(kerr.UnreleasedInstanceID,
			"another member has this group.instance.id; stop it, or wait until its session has ended")
	case known != nil && (known.Consumer == nil || known.InstanceID != b.InstanceID):
		return nil, Refuse(kerr.InvalidRequest, "another instance has this member ID")
	case known != nil:
		return known, nil
	case static != nil:
		return static, nil
	}
	return &Member{ID: b.MemberID, InstanceID: b.InstanceID, Session: ConsumerSession, Consumer: &Consumer{}}, nil
}

// consumer is identify for a member of the consumer protocol.
func (g *Group) consumer(who Identity) (*Member, error) {
	m, err := g.identify(who)
	if err == nil && m.Consumer == nil {
		return nil, kerr.UnknownMemberID
	}
	return m, err
}

// admitConsumer checks the group's limits, as if the member had the given state.
func (g *Group) admitConsumer(sender *Member, after *Consumer) error {
	others := slices.DeleteFunc(g.active(), func(m *Member) bool { return m == sender })
	size := after.size()
	topics := slices.Clone(after.Topics)
	for _, m := range others {
		if after.sharesTopics(m.Consumer) {
			size += after.size()
			continue
		}
		size += m.Size
		topics = append(topics, m.Consumer.Topics...)
	}

	partitions := 0
	counted := map[assign.Topic]bool{}
	for _, topic := range topics {
		if !counted[topic.Topic] {
			partitions += int(topic.Partitions)
		}
		counted[topic.Topic] = true
	}

	isTooLarge := after.size() > MaxMemberBytes || size > MaxGroupBytes
	if len(others) >= MaxMembers || partitions > MaxPartitions || isTooLarge {
		return Refuse(kerr.GroupMaxSizeReached,
			"a group may have %d members, %d partitions, and subscriptions of %d bytes each and %d in all; split it",
			MaxMembers, MaxPartitions, MaxMemberBytes, MaxGroupBytes)
	}
	return nil
}

// size is about what the member's subscription takes in the database, in bytes.
func (c *Consumer) size() int {
	const nameOverhead, topicOverhead = 3, 75
	size := len(c.Regex)
	for _, name := range c.Names {
		size += len(name) + nameOverhead
	}
	for _, topic := range c.Topics {
		size += len(topic.Name) + topicOverhead
	}
	return size
}
