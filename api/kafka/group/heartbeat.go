package group

import (
	"context"
	"strings"
	"time"

	"waggle/api/kafka/group/state"
	"waggle/api/kafka/group/store"
	"waggle/internal/domain/tally"
)

// heartbeatStall is how long the statement of heartbeats, which waits for no lock, may take without counting as an
// outage. Statements wait for a server that is restarting.
const heartbeatStall = 2 * time.Second

// heartbeat is a Beat that waits for the next statement.
type heartbeat struct {
	store.Beat
	// done is closed once renewal and err are set.
	done    chan struct{}
	renewal store.Renewal
	err     error
}

// Heartbeat renews a member's session, and returns a refusal if the member has to join again.
func (c *Coordinator) Heartbeat(ctx context.Context, key Key, who state.Identity, generation int32) error {
	if err := checkSender(key, who); err != nil {
		return err
	}

	group, err := c.renew(ctx, key, who.MemberID)
	if err != nil {
		return err
	}
	return group.CheckHeartbeat(who, generation)
}

// renew records a heartbeat. The group that it returns may lack the other members.
func (c *Coordinator) renew(ctx context.Context, key Key, memberID string) (*state.Group, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	permit := permitOf(ctx)
	beat := &heartbeat{done: make(chan struct{})}
	beat.Key = detach(key)
	beat.MemberID = strings.Clone(memberID)
	beat.Restricted = permit != nil
	c.heartbeats.add(beat)
	select {
	case <-beat.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	if beat.err != nil {
		return nil, beat.err
	}
	if beat.renewal.Group != nil && !beat.renewal.Due {
		return beat.renewal.Group, permit.checkGroup(key.Name, beat.renewal.Group)
	}

	snapshot, err := c.transition(ctx, key, func(_ context.Context, tx *store.Tx) error {
		if m := tx.Member(memberID); m != nil && !m.Pending && beat.renewal.Group == nil {
			m.SeenAt = tx.Now // the statement skipped its locked row
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return snapshot.Group, nil
}

// detach returns a key that may outlive the bytes of its request.
func detach(key Key) Key { return Key{Tenant: key.Tenant, Name: strings.Clone(key.Name)} }

func (c *Coordinator) recordHeartbeats(ctx context.Context) {
	for {
		batch := c.heartbeats.take(ctx)
		if batch == nil {
			return
		}
		c.record(ctx, batch)
	}
}

func (c *Coordinator) record(ctx context.Context, batch []*heartbeat) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	beats := make([]store.Beat, len(batch))
	for i, beat := range batch {
		beats[i] = beat.Beat
	}

	began := time.Now()
	renewals, err := store.Heartbeat(ctx, c.db, beats)
	if err != nil || time.Since(began) > heartbeatStall {
		c.noteOutage()
	}

	checked := map[Key]bool{}
	for i, beat := range batch {
		beat.err = err
		if err == nil {
			// One member of each group applies its deadlines.
			beat.renewal = renewals[i]
			beat.renewal.Due = renewals[i].Due && !checked[beat.Key]
			checked[beat.Key] = true
		}
		if beat.renewal.Group != nil {
			c.broker.Tally().Heartbeat(tally.KafkaGroup(beat.Key))
		}
		close(beat.done)
	}
}
