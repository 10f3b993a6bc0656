package commit

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
)

func TestAFlushTakesOneWholeUploadOfEachPartition(t *testing.T) {
	t.Parallel()
	mine, other := &catalog.Queue{}, &catalog.Queue{}
	other.Tenant = uuid.New()
	p, elsewhere := &catalog.Partition{ID: 1}, &catalog.Partition{ID: 2}
	first, second := &upload{}, &upload{}
	batches := []*Batch{
		{queue: mine, partition: p, upload: first, bytes: 1},
		{queue: mine, partition: p, upload: first, bytes: 2},
		{queue: other, partition: elsewhere, bytes: flushBytes},
		{queue: mine, partition: p, bytes: 3},
		{queue: mine, partition: p, upload: second, bytes: 4},
		{queue: mine, partition: p, bytes: 5},
	}
	l := newLane(&Service{}, 0)
	l.add(batches...)

	for _, want := range [][]*Batch{batches[:3], batches[3:4], batches[4:5], batches[5:]} {
		f, _ := l.take()
		require.Equal(t, want, f.groups)
	}
}

func TestAnUploadIsCheckedAgainstTheOldestOptionsOfItsParts(t *testing.T) {
	t.Parallel()
	before, after := &catalog.Queue{Version: 1}, &catalog.Queue{Version: 2}
	parts := []*part{{queue: after}, {queue: before}, {queue: after}}
	require.Same(t, before, oldestQueue(parts))
}
