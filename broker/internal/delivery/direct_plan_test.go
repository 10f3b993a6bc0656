package delivery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestADirectClaimKeepsThePartitionLimit(t *testing.T) {
	t.Parallel()
	r := &rules{state: &state{}, policy: &Policy{LeaseTime: time.Minute}}
	r.jobs.MaxOpen = MaxOpen
	records := []*Record{{Partition: 1}, {Partition: 2}}

	require.NotNil(t, r.claimAll(&Claim{Partitions: 2, MaxBytes: 1 << 20}, records))
	require.Nil(t, r.claimAll(&Claim{Partitions: 1, MaxBytes: 1 << 20}, records))
}

func TestAnEvictedGroupIsStillAtItsLimit(t *testing.T) {
	t.Parallel()
	e := &Engine{groups: map[groupKey]*Group{}}
	g := e.Group(GroupRef{ID: 1})
	g.view.Store(&view{open: 1, limited: true})
	g.usedAt = g.usedAt.Add(-time.Second)
	e.Group(GroupRef{ID: 2}).view.Store(&view{open: 1})

	e.Trim(time.Now())
	require.Zero(t, g.view.Load().open)
	require.True(t, g.view.Load().limited, "its pops must be woken when the limit ends")
}
