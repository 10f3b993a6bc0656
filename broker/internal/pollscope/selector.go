// Package pollscope narrows a broker's periodic polls to the queues that may have changed, so that idle ones cost
// PostgreSQL nothing. A [Selector] serves waiting pops, and [Logs] waiting fetches. Neither is safe for concurrent use.
//
// Package changefeed supplies the changes. Each poll also reads a few other queues in turn. That sweep finds what was
// changed without a notice, as by an operator's own SQL. A broker with no more queues than that just reads them all.
package pollscope

import (
	"context"
	"slices"
	"time"

	"waggle/pg"
	"waggle/pg/changefeed"
)

const (
	// DefaultSweep is how many unchanged queues a poll reads.
	DefaultSweep = 8
	// segmentsPerRead is how many recent segments cost about as much to scan as one group or log costs to read.
	segmentsPerRead = 12
)

// Selector chooses the queues of each poll.
type Selector struct {
	// DB is the broker's database.
	DB *pg.DB
	// Sweep is usually DefaultSweep.
	Sweep int

	feed changefeed.Feed
	// swept is the queue after which the sweep continues.
	swept int64
}

// Select returns the queues to read. watched has the queue ID of each group or log, and is modified. since is a safe
// point from before the last poll. If the poll then fails, the caller must call Reset.
func (s *Selector) Select(ctx context.Context, watched []int64, since time.Time) (changefeed.Changes, error) {
	maxSegments := segmentsPerRead * len(watched)
	slices.Sort(watched)
	watched = slices.Compact(watched)
	if len(watched) <= s.Sweep {
		s.Reset()
		return changefeed.Changes{All: true}, nil
	}

	changes, err := s.feed.ReadWithAppends(ctx, s.DB, since, maxSegments)
	if err != nil || changes.All {
		return changes, err
	}

	next, _ := slices.BinarySearch(watched, s.swept+1)
	for i := range s.Sweep {
		s.swept = watched[(next+i)%len(watched)]
		changes.Queues[s.swept] = true
	}
	return changes, nil
}

// Reset makes the next poll read all queues.
func (s *Selector) Reset() { s.feed = changefeed.Feed{} }
