// Package assign divides partitions among the members of a group that uses Kafka's consumer protocol.
//
//	targets, err := assign.Assign(assign.Uniform, members)
//
// The algorithms are franz-go's. The package has no I/O.
package assign

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The assignors, under the names that clients send as group.remote.assignor.
const (
	// Uniform spreads all partitions evenly, and moves as few as it can. It is the default.
	Uniform = "uniform"
	// Range gives a member the same numbers in all topics that have the same size and subscribers.
	Range = "range"
)

// Sized is a topic and its size.
type Sized struct {
	Topic
	// Partitions is their number.
	Partitions int32 `json:"partitions"`
}

// Member is the input of Assign for one member.
type Member struct {
	// ID is unique. InstanceID is empty unless the member is static, and then keeps its place in a range.
	ID, InstanceID string
	// Topics are those that it subscribes to. If members disagree about a size, the largest counts.
	Topics []Sized
	// Previous is its last result.
	Previous Set
}

// Assign returns the partitions of each member, by ID.
func Assign(assignor string, members []Member) (map[string]Set, error) {
	balancer := kgo.StickyBalancer()
	if assignor == Range {
		balancer = kgo.RangeBalancer()
	}

	topics := indexTopics(members)
	joined := make([]kmsg.JoinGroupResponseMember, len(members))
	for i, m := range members {
		joined[i] = topics.encode(balancer, m)
	}
	plan, err := balance(balancer, joined, topics.sizes)
	if err != nil {
		return nil, fmt.Errorf("assign partitions: %w", err)
	}

	targets := map[string]Set{}
	for _, entry := range plan.IntoSyncAssignment() {
		assigned, err := balancer.ParseSyncAssignment(entry.MemberAssignment)
		if err != nil {
			return nil, fmt.Errorf("read an assignment: %w", err)
		}

		var shares []Share
		for label, numbers := range assigned {
			shares = append(shares, Share{Topic: topics.byLabel[label], Numbers: numbers})
		}
		targets[entry.MemberID] = SetOf(shares...)
	}
	return targets, nil
}

func balance(balancer kgo.GroupBalancer, members []kmsg.JoinGroupResponseMember, sizes map[string]int32,
) (kgo.IntoSyncAssignment, error) {
	prepared, _, err := balancer.MemberBalancer(members)
	if err != nil {
		return nil, err
	}
	checked, reportsErrors := prepared.(kgo.GroupMemberBalancerOrError)
	if !reportsErrors {
		return nil, errors.ErrUnsupported
	}
	return checked.BalanceOrError(sizes)
}

// topicIndex gives each topic a short label, which stands for its name in franz-go.
type topicIndex struct {
	labels  map[Topic]string
	byLabel map[string]Topic
	sizes   map[string]int32
}

func indexTopics(members []Member) *topicIndex {
	x := &topicIndex{labels: map[Topic]string{}, byLabel: map[string]Topic{}, sizes: map[string]int32{}}
	for _, m := range members {
		for _, topic := range m.Topics {
			label, found := x.labels[topic.Topic]
			if !found {
				label = strconv.Itoa(len(x.labels))
				x.labels[topic.Topic] = label
				x.byLabel[label] = topic.Topic
			}
			x.sizes[label] = max(x.sizes[label], topic.Partitions)
		}
	}
	return x
}

// encode leaves out the previous partitions that the member cannot keep.
func (x *topicIndex) encode(balancer kgo.GroupBalancer, m Member) kmsg.JoinGroupResponseMember {
	var labels []string
	subscribed := map[Topic]bool{}
	for _, topic := range m.Topics {
		labels = append(labels, x.labels[topic.Topic])
		subscribed[topic.Topic] = true
	}

	previous := map[string][]int32{}
	for _, p := range m.Previous {
		label := x.labels[p.Topic]
		if subscribed[p.Topic] && p.Number < x.sizes[label] {
			previous[label] = append(previous[label], p.Number)
		}
	}

	joined := kmsg.NewJoinGroupResponseMember()
	joined.MemberID = m.ID
	joined.ProtocolMetadata = balancer.JoinGroupMetadata(labels, previous, 1)
	if m.InstanceID != "" {
		joined.InstanceID = &m.InstanceID
	}
	return joined
}
