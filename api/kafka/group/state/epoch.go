package state

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/group/assign"
)

// Partition is a partition as a commit names it.
type Partition struct {
	// Topic is a name.
	Topic string
	// Number counts from 0.
	Number int32
}

// Tenure is the partitions that a member has held without interruption since one of its epochs.
type Tenure struct {
	// Since is the epoch in which they were assigned.
	Since int32 `json:"since"`
	// Partitions include those that the member is giving up.
	Partitions assign.Set `json:"partitions"`
}

// CheckEpoch returns nil if a member of the consumer protocol may fetch offsets with that epoch, or commit to the
// partitions. A commit can race with a heartbeat, so it may have an older epoch if the member has held all of its
// partitions since then (KIP-1251).
func (g *Group) CheckEpoch(memberID string, epoch int32, partitions ...Partition) error {
	m, err := g.consumer(Identity{MemberID: memberID})
	if err != nil {
		return err
	}

	c := m.Consumer
	if epoch == c.Epoch {
		return nil
	}
	if epoch < c.Epoch && len(partitions) > 0 && c.hasHeldSince(epoch, partitions) {
		return nil
	}
	return kerr.StaleMemberEpoch
}

// checkEpochInTransaction uses the error that producers know.
func (g *Group) checkEpochInTransaction(memberID string, epoch int32, partitions []Partition) error {
	err := g.CheckEpoch(memberID, epoch, partitions...)
	if errors.Is(err, kerr.StaleMemberEpoch) {
		return kerr.IllegalGeneration
	}
	return err
}

func (c *Consumer) hasHeldSince(epoch int32, partitions []Partition) bool {
	held := map[Partition]bool{}
	for _, tenure := range c.Tenures {
		for _, p := range tenure.Partitions {
			held[Partition{p.Name, p.Number}] = tenure.Since <= epoch
		}
	}
	return !slices.ContainsFunc(partitions, func(p Partition) bool { return !held[p] })
}

// Held returns the partitions that the member may be reading.
func (c *Consumer) Held() assign.Set {
	return assign.SetOf(slices.Concat(c.Assigned.Shares(), c.Revoking.Shares())...)
}

// endTenures forgets partitions that the member has given up. Clones of the group share the old slice.
func (c *Consumer) endTenures(released assign.Set) {
	var kept []Tenure
	for _, tenure := range c.Tenures {
		tenure.Partitions = tenure.Partitions.Without(released)
		if len(tenure.Partitions) > 0 {
			kept = append(kept, tenure)
		}
	}
	c.Tenures = kept
}

// setAssigned replaces the partitions of a member that has none to give up.
func (c *Consumer) setAssigned(partitions assign.Set) {
	c.endTenures(c.Assigned.Without(partitions))
	if gained := partitions.Without(c.Assigned); len(gained) > 0 {
		c.Tenures = append(c.Tenures, Tenure{Since: c.Epoch, Partitions: gained})
	}
	c.Assigned = partitions
}
