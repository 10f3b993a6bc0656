package longpoll

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/lib/chans"
)

type fakePeers struct {
	silent    atomic.Bool
	forwarded []Key
}

func (p *fakePeers) AllowsLong() bool { return !p.silent.Load() }

func (p *fakePeers) Forward(key Key) { p.forwarded = append(p.forwarded, key) }

func noNews() bool { return false }

func TestAnEndReachesOnlyItsPopAndThenCancelsIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		peers := &fakePeers{}
		r := NewRegistry(peers)
		ctx, wait := r.Begin(t.Context(), KeyOf("a", "bc"), noNews)
		require.True(t, wait.Long)

		r.End(KeyOf("ab", "c"))
		require.False(t, chans.IsClosed(Ended(ctx)))

		r.End(KeyOf("a", "bc"))
		require.True(t, chans.IsClosed(Ended(ctx)))
		require.NoError(t, ctx.Err(), "a claim in flight may finish")
		require.Equal(t, []Key{KeyOf("ab", "c")}, peers.forwarded)

		<-ctx.Done()
		wait.Close()
		require.False(t, r.EndHere(KeyOf("a", "bc")))
	})
}

func TestARepeatedPopReplacesTheFirst(t *testing.T) {
	t.Parallel()
	r := NewRegistry(&fakePeers{})
	first, firstWait := r.Begin(t.Context(), "key", noNews)
	_, secondWait := r.Begin(t.Context(), "key", noNews)
	defer secondWait.Close()

	require.True(t, chans.IsClosed(Ended(first)))
	firstWait.Close()
	require.True(t, r.EndHere("key"))
}

func TestLongWaitsEndWithNewsOrASilentPeer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		peers := &fakePeers{}
		r := NewRegistry(peers)
		var news atomic.Bool
		told, toldWait := r.Begin(t.Context(), "told", news.Load)
		defer toldWait.Close()
		other, otherWait := r.Begin(t.Context(), "other", noNews)
		defer otherWait.Close()

		<-time.After(time.Minute)
		news.Store(true)
		<-Ended(told)
		synctest.Wait()
		require.False(t, chans.IsClosed(Ended(other)))

		peers.silent.Store(true)
		<-Ended(other)
		_, later := r.Begin(t.Context(), "later", noNews)
		defer later.Close()
		require.False(t, later.Long)
	})
}

func TestForwardsAreLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		peers := &fakePeers{}
		r := NewRegistry(peers)
		for range 2 * maxForwards {
			r.End("unknown")
		}
		require.Len(t, peers.forwarded, maxForwards)
	})
}
