package mesh_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/mesh"
)

// silence returns what a broker reports of a peer, or nil if it hears that peer.
func (b *broker) silence(peer *broker) *mesh.Silence {
	for _, s := range b.Silent() {
		if s.StartID == peer.start {
			return &s
		}
	}
	return nil
}

// requireAllHeard checks for some beacon rounds that no broker reports a silent peer.
func (c *cluster) requireAllHeard() {
	for range 100 {
		for _, b := range c.brokers {
			require.Empty(c.t, b.Silent())
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func TestAFrozenPeerIsSilentAfterOneBeacon(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		b := c.startMany(3)
		c.requireAllHeard()

		thaw := c.network.Freeze(b[1].address)
		defer thaw()
		time.Sleep(1101 * time.Millisecond)
		require.Len(t, b[0].Silent(), 1)
		require.Greater(t, b[0].silence(b[1]).For, time.Second)
		require.False(t, b[0].silence(b[1]).Dead)

		time.Sleep(15 * time.Second)
		require.True(t, b[0].silence(b[1]).Dead)
		time.Sleep(time.Minute)
		require.Empty(t, b[0].Silent(), "a dead peer is not reported for ever")
	})
}

func TestAPeerThatHasLeftIsNotSilent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t).startMany(2)
		b[1].leave(t)
		time.Sleep(5 * time.Second)
		require.Empty(t, b[0].Silent())
	})
}

func TestAPeerWithoutBeaconsIsSilentOnlyWhenDead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		config := c.config("v1")
		config.FrameMax = 1
		c.start(config)
		b := c.startMany(1)
		c.requireAllHeard()

		b[0].Stop()
		time.Sleep(15 * time.Second)
		require.True(t, b[1].silence(b[0]).Dead)
	})
}

// In a large mesh, rounds are 2 s apart. Whenever a broker freezes, two others notice as early as in a small one.
func TestNeighboursNoticeSilenceInALargeMesh(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		b := c.startMany(20)
		c.requireAllHeard()

		for _, frozen := range []*broker{b[0], b[19], b[7], b[7]} {
			thaw := c.network.Freeze(frozen.address)
			time.Sleep(1101 * time.Millisecond)
			noticed := 0
			for _, other := range b {
				if other.silence(frozen) != nil {
					noticed++
				}
			}
			thaw()
			require.GreaterOrEqual(t, noticed, 2)
			time.Sleep(5400 * time.Millisecond)
		}
	})
}
