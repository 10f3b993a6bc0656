package delivery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/delivery/store"
	"waggle/internal/domain/jobinfo"
)

func TestAWatchHearsOnlyOfItsOwnJobsEnd(t *testing.T) {
	t.Parallel()
	var engine Engine
	place, completed := store.Place{Partition: 1, Offset: 2}, store.Happening{State: jobinfo.Completed}
	stopped, watching := make(chan struct{}, 1), make(chan struct{}, 1)
	stop := engine.WatchSettling(-1, place, watching)
	engine.WatchSettling(-1, place, stopped)()

	engine.notifyWatches(-2, []entry{{Place: place, Happening: completed}})
	engine.notifyWatches(-1, []entry{
		{Place: store.Place{Partition: 1, Offset: 3}, Happening: completed},
		{Place: place, Happening: store.Happening{Attempt: 1}},
	})
	require.Empty(t, watching)

	engine.notifyWatches(-1, []entry{{Place: place, Happening: completed}})
	require.Len(t, watching, 1)
	require.Empty(t, stopped)

	<-watching
	stop()
	engine.notifyWatches(-1, []entry{{Place: place, Happening: completed}})
	require.Empty(t, watching)
}
