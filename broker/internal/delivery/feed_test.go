package delivery

import (
	"runtime"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/delivery/store"
)

func TestARoundCollectsAllPartitionsOfAnOfferOrNone(t *testing.T) {
	partitions := make([]int64, 10_000)
	for i := range partitions {
		partitions[i] = int64(i + 1)
	}

	for range 20 {
		feed := NewFeed()
		var offering sync.WaitGroup
		offering.Go(func() { feed.Offer(partitions...) })
		for feed.isEmpty() {
			runtime.Gosched()
			feed.collect()
		}
		offering.Wait()

		require.Equal(t, len(partitions), feed.order.Len())
	}
}

func TestAnAnnouncementSaysNothingOfAStalledPartition(t *testing.T) {
	feed := NewFeed()
	feed.stall(1)
	feed.OfferAnnounced(1, Announcement{Offset: 5, Micros: 1})
	feed.collect()
	require.Zero(t, feed.unread[1].Value.(*unreadPartition).news)
}

func TestALookIsOvertakenOnlyByLaterChangesOfTheSameState(t *testing.T) {
	g := &Group{state: newState(true), head: store.Head{Version: 7}}
	reading := func(since int64, versions ...int64) *Tx {
		tx := &Tx{group: g, lock: store.Lock{Since: &store.Since{Version: since}}}
		for _, version := range versions {
			tx.lock.Changes = append(tx.lock.Changes, store.Logged{Head: store.Head{Version: version}})
		}
		return tx
	}

	require.True(t, reading(5, 5, 6).isOvertaken(g.state))
	require.True(t, reading(0).isOvertaken(g.state))
	require.False(t, reading(6, 6, 7).isOvertaken(g.state))
	require.False(t, reading(5).isOvertaken(g.state), "the log has lost the cached version")
	require.False(t, reading(5, 5, 6).isOvertaken(newState(true)))
}
