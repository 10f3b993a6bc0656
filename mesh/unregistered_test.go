package mesh_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/mesh"
)

func TestHintsPassOnlyOnceANodeIsTrusted(t *testing.T) {
	t.Parallel()
	for _, version := range []uint8{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			var trusted atomic.Bool
			own, other := c.config("own"), c.config("other")
			own.Trusts = func(start uuid.UUID) bool {
				return start == own.StartID || start == other.StartID && trusted.Load()
			}
			other.FrameMax = version
			a, b := c.start(own), c.start(other)
			exchange := func() {
				time.Sleep(10 * time.Second)
				a.SendWake(wake("orders", "eu"))
				b.SendWake(wake("orders", "eu"))
				b.SendLeaderHint()
				time.Sleep(time.Second)
			}

			exchange()
			require.Empty(t, a.state(b))
			require.Len(t, a.View().Unregistered, 1)
			require.Empty(t, a.Wakes())
			require.Empty(t, b.Wakes())
			require.Zero(t, a.LeaderHints())
			require.Positive(t, a.dropped("unregistered"))

			c.forget()
			trusted.Store(true)
			exchange()
			require.Equal(t, mesh.StateAlive, a.state(b))
			require.Empty(t, a.View().Unregistered)
			require.Contains(t, a.Repairs(), mesh.RepairNewPeer)
			require.NotEmpty(t, a.Wakes())
			require.NotEmpty(t, b.Wakes())
		})
	}
}
