package mesh_test

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
)

func (i *interests) Needs(_ uuid.UUID, _ string, claimed []int64) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return slices.ContainsFunc(i.groups, func(group int64) bool { return !slices.Contains(claimed, group) })
}

func TestANeedlessWakeIsDeclinedUntilThereIsNewInterest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		b := c.startChoosy(3, true)
		join := func(at *choosy, group int64) {
			at.mu.Lock()
			at.groups = append(at.groups, group)
			at.mu.Unlock()
			at.wants("orders")
			c.woken()
		}
		send := func(claimed ...int64) []string {
			w := wake("orders", "p")
			copy(w.Claimed[:], claimed)
			b[0].SendWake(w)
			return c.woken()
		}
		join(b[1], -1)
		join(b[2], -2)

		both := []string{"b2", "b3"}
		require.Equal(t, both, send(-1))
		require.Equal(t, []string{"b3"}, send(-1))
		require.Equal(t, both, send(), "nothing is claimed")
		require.Equal(t, both, send(-3), "another group is claimed")

		polls := b[1].looks()
		join(b[1], -2)
		require.Greater(t, b[1].looks(), polls, "a poll covers what was withheld meanwhile")
		require.Equal(t, both, send(-1))
		require.Equal(t, both, send(-1))
	})
}
