package tail

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
)

func TestSegmentsOfCompactedQueuesExpireWhileInUse(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const compacted, plain = 1, 2
		var builder segment.Builder
		builder.AppendEncoded(segment.AppendRecord(nil, &segment.Record{Payload: []byte("1")}), segment.Hash{})

		cache, createdAt := New(1<<20, anyHistory), time.Now()
		for _, id := range []int64{compacted, plain} {
			cache.Add(id, id, 0, createdAt, builder.Segment(), builder.IDs(), 1)
		}
		cache.MarkCompacted(compacted)
		served := func(partition int64) []bool {
			_, got := cache.Get(partition, 0, createdAt)
			return []bool{got, cache.Holding(partition, 0) != nil, cache.Recall(partition, 0, 0, 1<<20) != nil}
		}

		time.Sleep(CompactedAge)
		require.Equal(t, []bool{true, true, true}, served(compacted))

		time.Sleep(time.Millisecond)
		require.Equal(t, []bool{false, false, false}, served(compacted))
		require.Equal(t, []bool{true, true, true}, served(plain))

		cache.Add(compacted, compacted, 0, createdAt, builder.Segment(), builder.IDs(), 1)
		require.Equal(t, []bool{true, true, true}, served(compacted))
	})
}
