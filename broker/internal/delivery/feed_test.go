package delivery

import (
	"runtime"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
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
		for feed.order.Len() == 0 {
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
