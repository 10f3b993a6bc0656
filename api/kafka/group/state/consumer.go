package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/group/assign"
)

const (
	// ConsumerType is the protocol type of consumers, in both protocols.
	ConsumerType = "consumer"
	// ByBroker is the leader of a group of the consumer protocol, and the only strategy that its members offer. So a
	// broker of an earlier release lets no classic member join them.
	ByBroker = "(broker)"

	// HeartbeatInterval is Kafka's default. In the consumer protocol, the broker sets it.
	HeartbeatInterval = 5 * time.Second
	// ConsumerSession is the session timeout, with the same rule.
	ConsumerSession = 45 * time.Second
)

// Subscription is what a member of the consumer protocol wants to read.
type Subscription struct {
	// Names are sorted and distinct. Their topics need not exist.
	Names []string `json:"names,omitempty"`
	// Regex, unless empty, matches the whole names of further topics.
	Regex string `json:"regex,omitempty"`
}

// Equal reports whether both subscriptions are the same.
func (s Subscription) Equal(other Subscription) bool {
	return s.Regex == other.Regex && slices.Equal(s.Names, other.Names)
}

// Consumer is the state of a member in the consumer protocol. Its JSON form is stored.
type Consumer struct {
	Subscription
	// Topics are those of the subscription that existed at the member's last heartbeat, by name.
	Topics []assign.Sized `json:"topics"`
	// Restricted says that its grants decide what its pattern matches.
	Restricted bool `json:"restricted,omitempty"`
	// Assignor is the one that it prefers, or empty. Rack is only reported.
	Assignor string `json:"assignor,omitempty"`
	Rack     string `json:"rack,omitempty"`

	// Epoch is the group's generation for which it has given up all that it must, or AwayEpoch.
	Epoch int32 `json:"epoch"`
	// PreviousEpoch is what it still knows if a response was lost.
	PreviousEpoch int32 `json:"previousEpoch"`

	// Target is what it will own in the end, and Assigned what it has been told to own.
	Target   assign.Set `json:"target,omitempty"`
	Assigned assign.Set `json:"assigned,omitempty"`
	// ToldAt is when Assigned has changed, or zero once the member has confirmed it.
	ToldAt time.Time `json:"toldAt,omitzero"`
	// Tenures has each partition of Assigned and Revoking once.
	Tenures []Tenure `json:"tenures,omitempty"`
	// Revoking is what it has been told to give up. It is removed unless it confirms that by RevokeBy.
	Revoking assign.Set `json:"revoking,omitempty"`
	RevokeBy time.Time  `json:"revokeBy,omitzero"`
}

// UsesConsumerProtocol reports whether the group's members use the consumer protocol, or its last ones did.
func (g *Group) UsesConsumerProtocol() bool {
	if len(g.Members) == 0 {
		return g.Leader == ByBroker
	}
	return g.Members[0].Consumer != nil
}

// Decode decodes all members. It copies the state of those that are the same in an earlier version of the group.
func (g *Group) Decode(earlier []*Member) error {
	byID := make(map[string]*Member, len(earlier))
	for _, m := range earlier {
		byID[m.ID] = m
	}

	for _, m := range g.Members {
		if same := byID[m.ID]; same != nil && bytes.Equal(same.Digest, m.Digest) {
			m.Consumer = new(*same.Consumer)
		} else if err := m.Decode(); err != nil {
			return err
		}
	}
	return nil
}

// Decode sets Consumer from a Digest that has been loaded, unless that is a classic member's hash.
func (m *Member) Decode() error {
	if len(m.Digest) <= sha256.Size {
		return nil
	}

	m.Consumer = &Consumer{}
	if err := json.Unmarshal(m.Digest, m.Consumer); err != nil {
		return fmt.Errorf("decode the state of member %q: %w", m.ID, err)
	}
	return nil
}

// encode must follow each change of Consumer. It also stores the subscription and the assignment in the classic format,
// which grants, seeks, statistics and the dashboard read.
func (m *Member) encode() {
	digest, _ := json.Marshal(m.Consumer) // none of its fields can fail
	if bytes.Equal(digest, m.Digest) {
		return
	}

	subscription := kmsg.ConsumerMemberMetadata{Topics: m.Consumer.TopicNames()}
	var assignment kmsg.ConsumerMemberAssignment
	for _, share := range m.Consumer.Assigned.Shares() {
		topic := kmsg.ConsumerMemberAssignmentTopic{Topic: share.Name, Partitions: share.Numbers}
		assignment.Topics = append(assignment.Topics, topic)
	}

	m.Digest = digest
	m.Size = m.Consumer.size()
	m.Synced = len(m.Consumer.Revoking) == 0 // at the deadline, earlier releases remove the others
	m.Protocols = []string{ByBroker}
	m.Metadata = [][]byte{subscription.AppendTo(nil)}
	m.Assignment = assignment.AppendTo(nil)
}

// TopicNames returns the topics that the member subscribes to, or may still be reading.
func (c *Consumer) TopicNames() []string {
	names := slices.Clone(c.Names)
	for _, topic := range c.Topics {
		names = append(names, topic.Name)
	}
	for _, share := range slices.Concat(c.Assigned.Shares(), c.Revoking.Shares()) {
		names = append(names, share.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// sharesTopics reports whether two members always have the same topics.
func (c *Consumer) sharesTopics(other *Consumer) bool {
	return c.Equal(other.Subscription) && (c.Regex == "" || !c.Restricted && !other.Restricted)
}

// isSettled reports whether the member has reached its target of a generation.
func (c *Consumer) isSettled(generation int32) bool {
	return c.Epoch == generation && len(c.Revoking) == 0 && c.Assigned.Equal(c.Target)
}
