package pg

import (
	"sync"
	"time"
)

// While a snapshot is held, the indexes of waggle.replay keep the entries of settled replays. With partition delivery,
// a broker therefore begins each search where its last one found the first row. All of this may be forgotten.

const (
	// maxReplayBounds limits the entries of each map.
	maxReplayBounds = 10_000
	// searchesPerBound is how many searches share a bound. Advancing it takes a lock.
	searchesPerBound = 16
	// dueBoundLifetime limits the delay of a replay that became due while the clock was behind.
	dueBoundLifetime = time.Minute
)

// dueBound says that no replay of a group is due before a time.
type dueBound struct {
	at time.Time
	// searchesLeft counts down to the next advance.
	searchesLeft int
	history      int64
	expires      time.Time
}

// replayBounds is safe for concurrent use. The zero value is empty.
type replayBounds struct {
	// due is by group ID.
	due boundMap[dueBound]
	// first has the ID of the replay that was last seen first in its partition, by cursor ID.
	first boundMap[int64]
}

type boundMap[V any] struct {
	mu     sync.Mutex // guards bounds
	bounds map[int64]V
}

func (m *boundMap[V]) get(id int64) V {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.bounds[id]
}

func (m *boundMap[V]) set(id int64, bound V) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.bounds == nil || len(m.bounds) >= maxReplayBounds {
		m.bounds = map[int64]V{}
	}
	m.bounds[id] = bound
}
