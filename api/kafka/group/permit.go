package group

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/group/state"
	"waggle/api/kafka/group/store"
	"waggle/internal/domain/grant"
)

// AnyTopic stands for the topic in a missing grant, if the request does not tell it.
const AnyTopic = "TOPIC"

// Permit confines a request to the groups of some topics. A nil Permit allows everything.
//
// Grants name queues, but a Kafka group spans its tenant. The sender may therefore use a group only if it has a grant
//
//   - for every topic that a member subscribes to, and
//   - for one of the topics in which the group has offsets, if there are any. That protects a group without members.
//
// A group of another protocol than "consumer" has no subscriptions, and needs a grant that names it. A member's
// heartbeats and commits, which are frequent, are judged by its own subscription alone.
//
// The statements that a request sends anyway return these facts, under the group's lock if the request takes that.
type Permit struct {
	// Grants are the sender's.
	Grants grant.Set
	// Need returns what the request needs in one topic.
	Need func(topic, group string) grant.Need
	// Report is told the grant that a refused request lacks.
	Report func(grant.Need)

	// member is the sender of a heartbeat in the consumer protocol, or empty.
	member string
}

type permitKey struct{}

// Restrict returns a context in which the coordinator applies the permit.
func Restrict(ctx context.Context, permit *Permit) context.Context {
	return context.WithValue(ctx, permitKey{}, permit)
}

// asMember returns a context in which the sender is judged by its own topics, if it is that member.
func asMember(ctx context.Context, id string) context.Context {
	permit := permitOf(ctx)
	if permit == nil {
		return ctx
	}
	narrowed := *permit
	narrowed.member = id
	return Restrict(ctx, &narrowed)
}

func permitOf(ctx context.Context) *Permit {
	permit, _ := ctx.Value(permitKey{}).(*Permit)
	return permit
}

func (p *Permit) allows(topic, group string) bool {
	return p == nil || p.Grants.Allows(p.Need(topic, group))
}

// allowed returns those of the topics that the permit covers.
func (p *Permit) allowed(group string, topics []string) []string {
	return slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return !p.allows(topic, group) })
}

// checkTopics requires a grant for each of the topics.
func (p *Permit) checkTopics(group string, topics ...string) error {
	for _, topic := range topics {
		if !p.allows(topic, group) {
			p.Report(p.Need(topic, group))
			return kerr.GroupAuthorizationFailed
		}
	}
	return nil
}

// checkMembers judges members of a protocol type by their metadata.
func (p *Permit) checkMembers(group, protocolType string, metadata ...[]byte) error {
	if p == nil || protocolType == "" {
		return nil
	}
	if protocolType != consumerProtocol {
		if p.Grants.NamesGroup(group) {
			return nil
		}
		p.Report(grant.ToConsume(AnyTopic, group))
		return kerr.GroupAuthorizationFailed
	}

	for _, subscription := range metadata {
		if err := p.checkTopics(group, subscribedTopics(subscription)...); err != nil {
			return err
		}
	}
	return nil
}

// checkGroup judges a group by the members and topics that have been read of it.
func (p *Permit) checkGroup(name string, g *state.Group) error {
	if p == nil {
		return nil
	}

	if m := g.Member(p.member); m != nil && m.Consumer != nil {
		return p.checkTopics(name, m.Consumer.TopicNames()...)
	}

	// A group of another protocol reads no topic, so its name in one is another group's.
	readsTopics := g.ProtocolType == "" || g.ProtocolType == consumerProtocol
	if readsTopics && len(g.Topics) > 0 && len(p.allowed(name, g.Topics)) == 0 {
		return p.checkTopics(name, g.Topics...)
	}

	metadata := make([][]byte, len(g.Members))
	for i, m := range g.Members {
		metadata[i] = m.Subscription
	}
	return p.checkMembers(name, g.ProtocolType, metadata...)
}

// hides reports whether List leaves the group out.
func (p *Permit) hides(group store.Listed) bool {
	if p == nil {
		return false
	}
	if group.ProtocolType != consumerProtocol {
		return !p.Grants.NamesGroup(group.Name)
	}
	return len(p.allowed(group.Name, group.Topics)) == 0
}

// topicsOf returns the topics in which a group has a row, as far as the request's permit covers them.
func (c *Coordinator) topicsOf(ctx context.Context, key Key) ([]string, error) {
	topics, err := store.Topics(ctx, c.db, key)
	return permitOf(ctx).allowed(key.Name, topics), err
}
