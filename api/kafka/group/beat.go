package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/group/assign"
	"waggle/api/kafka/group/state"
	"waggle/api/kafka/group/store"
	"waggle/broker"
	"waggle/internal/domain/tally"
	"waggle/internal/lib/retry"
)

// maxSubscribed bounds the topics that one member names.
const maxSubscribed = 10_000

// Beat answers a heartbeat of the consumer protocol, with which a member also joins and leaves. The group has a cursor
// in each assigned partition before the member learns of it.
func (c *Coordinator) Beat(ctx context.Context, key Key, request *state.Beat) (state.Reply, error) {
	if err := checkBeat(ctx, key, request); err != nil {
		return state.Reply{}, err
	}
	reply, err := c.beat(ctx, key, request)
	if errors.Is(err, state.ErrOtherProtocol) {
		_ = retry.Sleep(ctx, otherProtocolDelay)
	}
	return reply, c.explain(key, err)
}

func (c *Coordinator) beat(ctx context.Context, key Key, request *state.Beat) (reply state.Reply, err error) {
	if request.Epoch >= state.JoinEpoch {
		if err := c.resolve(ctx, key, request); err != nil {
			c.noteFailure(err)
			return reply, err
		}
		if reply, isUnchanged := c.views.answer(key, request); isUnchanged {
			return reply, nil
		}
	}

	if request.Epoch != state.JoinEpoch {
		ctx = asMember(ctx, request.MemberID)
	}
	_, err = c.transition(ctx, key, func(ctx context.Context, tx *store.Tx) (err error) {
		if request.Epoch == state.JoinEpoch {
			if err := tx.Create(ctx); err != nil {
				return err
			}
		}
		reply, err = tx.Beat(request, tx.Now)
		return err
	})
	if err != nil {
		return state.Reply{}, err
	}
	c.broker.Tally().Heartbeat(tally.KafkaGroup(key))

	// After a failure here, the member sends a full request, whose reply has the assignment again.
	assigned := map[string][]int32{}
	for _, share := range reply.Assignment.Shares() {
		assigned[share.Name] = share.Numbers
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	return reply, c.seedMissing(ctx, key, assigned)
}

// checkBeat also makes the request's texts fit for the database.
func checkBeat(ctx context.Context, key Key, request *state.Beat) error {
	if checkSender(key, request.Identity) != nil {
		return state.Refuse(kerr.InvalidRequest,
			"the group ID must be text of 1 to %d bytes, and the member's IDs of at most %d", maxGroupID, maxName)
	}
	if err := request.Check(); err != nil {
		return err
	}
	isUnstorable := func(name string) bool { return !storable(name, maxName) }
	if len(request.Names) > maxSubscribed || slices.ContainsFunc(request.Names, isUnstorable) {
		return state.Refuse(kerr.InvalidRequest,
			"a member may name %d topics, each of at most %d bytes", maxSubscribed, maxName)
	}
	if permitOf(ctx).checkTopics(key.Name, request.Names...) != nil {
		return state.Refuse(kerr.TopicAuthorizationFailed, "each topic needs the grant consume:TOPIC@GROUP")
	}

	slices.Sort(request.Names)
	request.Names = slices.Compact(request.Names)
	request.ClientID = shorten(request.ClientID, maxName)
	request.Host = shorten(request.Host, maxName)
	if request.Rack != nil {
		request.Rack = new(shorten(*request.Rack, maxName))
	}
	return nil
}

// resolve sets the request's topics. It runs before the group is locked, and reads nothing while they are unchanged.
func (c *Coordinator) resolve(ctx context.Context, key Key, request *state.Beat) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	began := time.Now()

	stored, err := c.storedConsumer(ctx, key, request)
	if err != nil {
		return err
	}
	request.Restricted = permitOf(ctx) != nil
	wanted := request.Subscription(stored.Subscription)
	if request.Epoch != state.JoinEpoch && wanted.Equal(stored.Subscription) {
		cached, err := c.allowedTopics(ctx, key, wanted, began.Add(-state.HeartbeatInterval))
		if err != nil || slices.Equal(cached, stored.Topics) {
			return err
		}
	}

	// A cached result may be older than the stored one.
	request.Resolved = &wanted
	request.Topics, err = c.allowedTopics(ctx, key, wanted, began)
	if err != nil {
		return err
	}
	subscriber := state.Consumer{Topics: request.Topics}
	return c.checkDelivery(ctx, key, subscriber.TopicNames())
}

// storedConsumer returns a recent state of the sender. It is empty for one that joins or is unknown.
func (c *Coordinator) storedConsumer(ctx context.Context, key Key, request *state.Beat) (*state.Consumer, error) {
	if request.Epoch == state.JoinEpoch {
		return &state.Consumer{}, nil
	}

	m := c.views.member(key, request.MemberID)
	if m == nil {
		snapshot, err := store.Load(ctx, c.db, key, false)
		if err != nil {
			return nil, err
		}
		m = snapshot.Member(request.MemberID)
	}
	if m == nil || m.Consumer == nil {
		return &state.Consumer{}, nil
	}

	if permit := permitOf(ctx); permit != nil {
		return m.Consumer, permit.checkTopics(key.Name, m.Consumer.TopicNames()...)
	}
	return m.Consumer, nil
}

// allowedTopics leaves out the matches of a pattern for which the sender has no grant.
func (c *Coordinator) allowedTopics(ctx context.Context, key Key, s state.Subscription, since time.Time,
) ([]assign.Sized, error) {
	permit := permitOf(ctx)
	topics, err := c.topics.Resolve(ctx, key.Tenant, s, since)
	return slices.DeleteFunc(topics, func(t assign.Sized) bool { return !permit.allows(t.Name, key.Name) }), err
}

// checkDelivery refuses topics in which the group has key or message delivery. The error names one of them, because a
// pattern can match a queue that the consumer's author does not know of.
func (c *Coordinator) checkDelivery(ctx context.Context, key Key, topics []string) error {
	conflicts, err := store.MessageDelivery(ctx, c.db, key, topics)
	if err == nil && len(conflicts) > 0 {
		return fmt.Errorf("topic %q: %w; use another group ID, or leave the topic out of the subscription",
			conflicts[0], broker.ErrMessageDelivery)
	}
	return err
}

// CheckEpoch returns nil if the sender of an OffsetFetch knows its epoch, or the group is a classic one.
func (c *Coordinator) CheckEpoch(ctx context.Context, key Key, memberID string, epoch int32) error {
	if m := c.views.member(key, memberID); m != nil && m.Consumer.Epoch == epoch {
		return nil
	}

	g, err := c.DescribeConsumers(ctx, key)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	return g.CheckEpoch(memberID, epoch)
}

// DescribeConsumers returns a group of the consumer protocol. The caller must not change it.
func (c *Coordinator) DescribeConsumers(ctx context.Context, key Key) (*state.Group, error) {
	if err := CheckID(key.Name); err != nil {
		return nil, err
	}
	snapshot, err := c.current(ctx, key)
	if err != nil {
		return nil, err
	}
	if !snapshot.UsesConsumerProtocol() {
		return nil, state.Refuse(kerr.GroupIDNotFound, "the group does not exist, or uses the classic protocol")
	}
	return snapshot.Group, nil
}
