package joblist

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/feature/joblist/store"
	timerstore "waggle/feature/timer/store"
)

// openCancelled yields the jobs that were cancelled while they were delayed. Their time is that in their message ID.
func (s *scan) openCancelled() source {
	groups := make([]int64, len(s.queues))
	for i, queue := range s.queues {
		groups[i] = queue.Group
	}

	read := func(ctx context.Context, after position, limit int) ([]timerstore.Cancelled, error) {
		return timerstore.ListCancelled(ctx, s.db, groups, idBound(after), limit)
	}
	start := entry{position: s.cursor.position}
	return &pagedSource[timerstore.Cancelled]{scan: s, read: read, entryOf: s.entryOfCancelled, last: start}
}

func (s *scan) entryOfCancelled(row *timerstore.Cancelled) entry {
	queue := s.queues[slices.IndexFunc(s.queues, func(queue *store.Queue) bool { return queue.Group == row.Group })]
	created := timeOfID(row.MessageID)

	e := s.entryOfTimer(&store.Timer{
		At: created, CreatedAt: created, MessageID: row.MessageID, Queue: queue.Name,
		Content: row.Content, Zstd: row.Zstd, Sealed: row.Sealed,
	})
	e.isCancelled = true
	return e
}

// idTimeShift is the number of bits that follow the milliseconds in the first half of a message ID.
const idTimeShift = 16

func timeOfID(id uuid.UUID) time.Time {
	return time.UnixMilli(int64(binary.BigEndian.Uint64(id[:8]) >> idTimeShift))
}

// idBound returns an ID above those of all cancelled jobs that follow a position. Unless the position is that of such a
// job, the bound admits its whole millisecond.
func idBound(after position) uuid.UUID {
	if after.timer != uuid.Nil && timeOfID(after.timer).Equal(after.time()) {
		return after.timer
	}

	const latestMillis = 1<<47 - 1 // the first half is stored as a signed number
	millis := min(after.time().UnixMilli()+1, latestMillis)

	var bound uuid.UUID
	binary.BigEndian.PutUint64(bound[:8], uint64(millis)<<idTimeShift)
	return bound
}
