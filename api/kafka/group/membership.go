package group

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/group/state"
	"waggle/api/kafka/group/store"
	"waggle/internal/lib/retry"
)

// maxIDPrefix is how much of an instance ID or client ID a member ID repeats, in bytes.
const maxIDPrefix = 128

// Joined is the outcome of a join.
type Joined struct {
	state.Joined
	// Members is set for the leader.
	Members []store.Member
}

// Join adds a member to the next generation, and waits for that to begin.
//
// A removed member that still claims partitions is told that it has joined, and its sync is refused, as if it had been
// removed between the two. Clients then give up their partitions. If the join were refused, franz-go would keep its
// positions under a new member ID, and so undo a seek or the eviction after a failover.
func (c *Coordinator) Join(ctx context.Context, key Key, request state.Join) (Joined, error) {
	joined, err := c.join(ctx, key, request)
	if errors.Is(err, state.ErrOtherProtocol) {
		_ = retry.Sleep(ctx, otherProtocolDelay)
		return Joined{}, kerr.UnknownMemberID // franz-go reports a retriable error to the application in the end
	}
	if !errors.Is(err, kerr.UnknownMemberID) || request.MemberID == "" || request.ProtocolType != consumerProtocol {
		return joined, err
	}

	claiming := slices.IndexFunc(request.Metadata, ownsPartitions)
	if claiming < 0 {
		return joined, err
	}
	return Joined{Joined: state.Joined{
		MemberID:     request.MemberID,
		ProtocolType: request.ProtocolType,
		Protocol:     request.Protocols[claiming],
	}}, nil
}

func (c *Coordinator) join(ctx context.Context, key Key, request state.Join) (Joined, error) {
	if err := c.checkJoin(ctx, key, &request); err != nil {
		return Joined{}, c.explain(key, err)
	}

	request.ClientID = shorten(request.ClientID, maxName)
	request.Host = shorten(request.Host, maxName)
	request.NewID = shorten(cmp.Or(request.InstanceID, request.ClientID), maxIDPrefix) + "-" + uuid.NewString()

	var joined state.Joined
	snapshot, err := c.transition(ctx, key, func(ctx context.Context, tx *store.Tx) (err error) {
		if request.MemberID == "" {
			if err := tx.Create(ctx); err != nil {
				return err
			}
		}
		joined, err = tx.Join(&request, tx.Now)
		return err
	})
	if snapshot == nil {
		return Joined{}, c.explain(key, err)
	}

	if err == nil && joined.Waits {
		joined, err = c.awaitJoin(ctx, key, request.InstanceID, joined, snapshot)
	}
	if err != nil || joined.Leader != joined.MemberID {
		return Joined{Joined: joined}, err
	}

	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	members, err := store.Members(ctx, c.db, key, joined.Protocol, false)
	if err == nil && !slices.ContainsFunc(members, func(m store.Member) bool { return m.ID == joined.MemberID }) {
		return Joined{}, kerr.UnknownMemberID // it has just been evicted
	}
	return Joined{Joined: joined, Members: members}, err
}

func (c *Coordinator) checkJoin(ctx context.Context, key Key, request *state.Join) error {
	if err := checkSender(key, request.Identity); err != nil {
		return err
	}
	if err := request.Check(); err != nil {
		return err
	}
	for _, name := range append([]string{request.ProtocolType}, request.Protocols...) {
		if name == "" || !storable(name, maxName) {
			return kerr.InconsistentGroupProtocol
		}
	}
	if err := permitOf(ctx).checkMembers(key.Name, request.ProtocolType, request.Metadata...); err != nil {
		return err
	}
	if request.ProtocolType != consumerProtocol {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	return c.checkDelivery(ctx, key, subscribedTopics(request.Metadata[0]))
}

func (c *Coordinator) awaitJoin(ctx context.Context, key Key, instanceID string, waiting state.Joined,
	seen *store.Snapshot,
) (joined state.Joined, err error) {
	who := state.Identity{MemberID: waiting.MemberID, InstanceID: instanceID}
	err = c.await(ctx, key, who.MemberID, seen, func(g *state.Group) (waits bool, err error) {
		joined, err = g.AwaitJoin(who, waiting.Generation)
		return joined.Waits, err
	})
	return joined, err
}

// Synced is the outcome of a sync.
type Synced struct {
	// ProtocolType and Protocol are those of the generation.
	ProtocolType, Protocol string
	// Assignment is the member's own.
	Assignment []byte
}

// Sync returns a member's assignment, and waits for the leader to send it. The group has a cursor in each assigned
// partition before any member learns of it.
func (c *Coordinator) Sync(ctx context.Context, key Key, request state.Sync) (Synced, error) {
	if err := checkSender(key, request.Identity); err != nil {
		return Synced{}, err
	}
	if err := c.seedAssigned(ctx, key, &request); err != nil {
		return Synced{}, c.explain(key, err)
	}

	snapshot, err := c.transition(ctx, key, func(_ context.Context, tx *store.Tx) error {
		return tx.Sync(&request, tx.Now)
	})
	if err == nil && !snapshot.Assigned {
		err = c.await(ctx, key, request.MemberID, snapshot, func(g *state.Group) (bool, error) {
			return g.AwaitSync(request.Identity, request.Generation)
		})
	}
	if err != nil {
		return Synced{}, err
	}

	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	assignment, found, err := store.Assignment(ctx, c.db, key, request.MemberID, request.Generation)
	if err != nil {
		return Synced{}, err
	}
	if !found {
		return Synced{}, kerr.RebalanceInProgress
	}
	return Synced{ProtocolType: snapshot.ProtocolType, Protocol: snapshot.Protocol, Assignment: assignment}, nil
}

// Leave removes members, and returns nil or a refusal for each.
func (c *Coordinator) Leave(ctx context.Context, key Key, members []state.Identity) ([]error, error) {
	if err := CheckID(key.Name); err != nil {
		return nil, err
	}
	if len(members) > state.MaxMembers {
		return nil, kerr.InvalidRequest
	}

	refusals := make([]error, len(members))
	_, err := c.transition(ctx, key, func(_ context.Context, tx *store.Tx) error {
		for i, who := range members {
			refusals[i] = tx.Leave(who, tx.Now)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return refusals, nil
}
