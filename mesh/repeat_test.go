package mesh_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/mesh"
)

// missAnEcho loses one round of beacons between two brokers and waits until both have given up on its echo.
func (c *cluster) missAnEcho(first, second *broker) {
	c.network.CutPackets(first.address, second.address)
	time.Sleep(time.Second)
	c.network.Heal(first.address, second.address)
	time.Sleep(4 * time.Second)
	c.forget()
}

func TestFramesAreRepeatedOnlyForAWhileAfterAMissedEcho(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		b := c.startMany(3)
		requireCopies := func(toSecond, toThird int, when string) {
			t.Helper()
			b[0].SendWake(wake("orders", "eu"))
			time.Sleep(time.Second)
			require.Len(t, b[1].Wakes(), toSecond, when)
			require.Len(t, b[2].Wakes(), toThird, when)
			c.forget()
		}
		requireCopies(1, 1, "before any loss")

		c.missAnEcho(b[0], b[1])
		requireCopies(6, 1, "only the lossy path gets repeats")

		time.Sleep(20 * time.Second)
		requireCopies(6, 1, "the path still counts as lossy")

		time.Sleep(10 * time.Second)
		requireCopies(1, 1, "30 s after the missed echo")
	})
}

func TestTheLastRepeatReplacesALostFrame(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		b := c.startMany(2)
		c.missAnEcho(b[0], b[1])
		loseAllButTheLast := func(send func()) {
			c.network.SetLoss(1)
			send()
			time.Sleep(150 * time.Millisecond)
			c.network.SetLoss(0)
			time.Sleep(10 * time.Millisecond)
		}

		loseAllButTheLast(func() { b[0].SendWake(wake("orders", "eu")) })
		require.Equal(t, []mesh.Wake{wake("orders", "eu")}, b[1].Wakes())

		deletion := mesh.Invalidation{Tenant: tenant, TenantKnown: true, Queue: "orders", Deleted: true}
		loseAllButTheLast(func() { b[0].SendInvalidation(deletion) })
		require.Equal(t, []mesh.Invalidation{deletion}, b[1].Invalidations())
	})
}

func TestRareLossesCountAsThreeSecondsEach(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		b := c.startMany(2)
		for range 3 {
			time.Sleep(time.Minute)
			c.missAnEcho(b[0], b[1])
		}
		require.InDelta(t, 9, b[0].beaconSum(), 0.1)
	})
}
