package mesh_test

import (
	"strconv"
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

func TestRepeatsHaveTheirOwnBudget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		b := c.startMany(9)
		for _, peer := range b[1:] {
			c.network.CutPackets(b[0].address, peer.address)
		}
		time.Sleep(time.Second)
		for _, peer := range b[1:] {
			c.network.Heal(b[0].address, peer.address)
		}
		time.Sleep(4 * time.Second)

		// Without a budget, each of these frames would be repeated twice: 4,000 repeats in 5 s.
		repeats := 0
		for i := range 250 {
			c.forget()
			sent := wake("orders", strconv.Itoa(i))
			b[0].SendWake(sent)
			time.Sleep(2 * time.Millisecond)
			for _, peer := range b[1:] {
				require.Contains(t, peer.Wakes(), sent, "a new frame does not wait")
			}

			time.Sleep(18 * time.Millisecond)
			for _, peer := range b[1:] {
				repeats += len(peer.Wakes()) - 1
			}
		}
		require.InDelta(t, 200+5*400, repeats, 20)
	})
}
