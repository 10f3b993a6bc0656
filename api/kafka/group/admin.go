package group

import (
	"context"
	"slices"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/group/state"
	"waggle/api/kafka/group/store"
	"waggle/broker"
	"waggle/internal/domain/audit"
)

const (
	// maxListed is the default number of consumer groups that a tenant may have.
	maxListed = 100_000
	// maxListChecks is how many groups with overdue deadlines one List brings up to date.
	maxListChecks = 100
)

// Description is a group as administrators see it.
type Description struct {
	// Phase is Dead if the group does not exist.
	Phase state.Phase
	// ProtocolType is empty if the group does not exist, and Protocol unless it is stable.
	ProtocolType, Protocol string
	// Members have metadata and assignments only while the group is stable.
	Members []store.Member
}

// Describe returns a group's state and members. A group that only has offsets is empty.
func (c *Coordinator) Describe(ctx context.Context, key Key) (Description, error) {
	if err := CheckID(key.Name); err != nil {
		return Description{}, err
	}

	snapshot, err := c.current(ctx, key)
	if err != nil {
		return Description{}, err
	}
	if snapshot.ProtocolType == "" {
		topics, err := c.topicsOf(ctx, key)
		if len(topics) == 0 {
			return Description{Phase: state.Dead}, err
		}
		return Description{Phase: state.Empty, ProtocolType: consumerProtocol}, nil
	}

	description := Description{Phase: snapshot.Phase, ProtocolType: snapshot.ProtocolType}
	if snapshot.UsesConsumerProtocol() && snapshot.Phase != state.Empty {
		// Kafka calls such a group dead here, which hides its members from older tools. They never stop reading.
		description.Phase = state.Stable
		description.Protocol = snapshot.Protocol
		description.Members, err = store.Members(ctx, c.db, key, state.ByBroker, true)
		return description, err
	}
	if snapshot.Phase == state.Stable {
		description.Protocol = snapshot.Protocol
	}
	description.Members, err = store.Members(ctx, c.db, key, description.Protocol, snapshot.Phase == state.Stable)
	return description, err
}

// List returns a tenant's groups by name.
func (c *Coordinator) List(ctx context.Context, tenant uuid.UUID) ([]store.Listed, error) {
	groups, err := store.List(ctx, c.db, tenant, broker.QueueMode, maxListed)
	if err != nil {
		return nil, err
	}

	groups = slices.DeleteFunc(groups, permitOf(ctx).hides)
	ctx = Restrict(ctx, nil) // applying deadlines needs no grant

	checks := 0
	for i, group := range groups {
		if !group.Due || checks == maxListChecks {
			continue
		}
		checks++

		snapshot, err := c.advance(ctx, Key{Tenant: tenant, Name: group.Name})
		if err != nil {
			return nil, err
		}
		groups[i].Phase = snapshot.Phase
	}
	return groups, nil
}

// Delete removes an empty group and its Kafka offsets in all topics. Positions that HTTP or SQS consumers use stay.
// A member that joins meanwhile is evicted.
func (c *Coordinator) Delete(ctx context.Context, key Key) error {
	if err := CheckID(key.Name); err != nil {
		return err
	}
	topics, err := c.topicsOf(ctx, key)
	if err != nil {
		return err
	}

	var hadMembers bool
	_, err = c.transition(ctx, key, func(ctx context.Context, tx *store.Tx) error {
		if err := permitOf(ctx).checkTopics(key.Name, tx.Topics...); err != nil {
			return err
		}
		if tx.Phase != state.Empty {
			return kerr.NonEmptyGroup
		}
		hadMembers = tx.ProtocolType != ""
		if !hadMembers && len(topics) == 0 {
			return kerr.GroupIDNotFound
		}
		return tx.Delete(ctx)
	})
	if err != nil {
		return err
	}

	hadOffsets := false
	for _, topic := range topics {
		changed, err := c.broker.DeleteTopicGroup(ctx, key.Tenant, topic, key.Name)
		if err != nil {
			return err
		}
		hadOffsets = hadOffsets || changed
	}

	if hadOffsets { // each topic has its entry in the audit trail
		return nil
	}
	if !hadMembers {
		return kerr.GroupIDNotFound
	}
	audit.Record(ctx, audit.Change{Tenant: key.Tenant, Action: "group.delete", Target: key.Name})
	return nil
}

// DeleteOffsets deletes offsets in topics that no member subscribes to. It returns the refusal of each partition that
// has one. A position of HTTP or SQS consumers is refused as if they were members.
func (c *Coordinator) DeleteOffsets(ctx context.Context, key Key, partitions []Partition) (map[Partition]error, error) {
	if err := CheckID(key.Name); err != nil {
		return nil, err
	}
	topics, err := c.topicsOf(ctx, key)
	if err != nil {
		return nil, err
	}
	forbidden := func(p Partition) bool { return permitOf(ctx).checkTopics(key.Name, p.Topic) != nil }
	allowed := slices.DeleteFunc(slices.Clone(partitions), forbidden)
	_, unknown, err := FindQueues(ctx, c.broker.PeekTopic, key.Tenant, allowed)
	if err != nil {
		return nil, err
	}

	var refusals map[Partition]error
	_, err = c.transition(ctx, key, func(ctx context.Context, tx *store.Tx) error {
		if tx.ProtocolType == "" && len(topics) == 0 {
			return kerr.GroupIDNotFound
		}
		subscribed, err := subscriptions(ctx, tx)
		if err != nil {
			return err
		}

		refusals = map[Partition]error{}
		for _, partition := range unknown {
			refusals[partition] = kerr.UnknownTopicOrPartition
		}

		var names []string
		var numbers []int32
		for _, partition := range partitions {
			switch {
			case forbidden(partition):
				refusals[partition] = kerr.TopicAuthorizationFailed
			case refusals[partition] != nil:
			case subscribed[partition.Topic]:
				refusals[partition] = kerr.GroupSubscribedToTopic
			default:
				names = append(names, partition.Topic)
				numbers = append(numbers, partition.Number)
			}
		}

		kept, err := tx.DeleteOffsets(ctx, names, numbers)
		for _, partition := range kept {
			refusals[partition] = kerr.GroupSubscribedToTopic
		}
		return err
	})
	return refusals, err
}

// subscriptions returns the topics that members subscribe to, or a refusal if their protocol does not say.
func subscriptions(ctx context.Context, tx *store.Tx) (map[string]bool, error) {
	subscribed := map[string]bool{}
	if tx.Phase == state.Empty {
		return subscribed, nil
	}
	if tx.ProtocolType != consumerProtocol {
		return nil, kerr.NonEmptyGroup
	}

	members, err := tx.Metadata(ctx)
	for _, metadata := range members {
		for _, topic := range subscribedTopics(metadata) {
			subscribed[topic] = true
		}
	}
	return subscribed, err
}
