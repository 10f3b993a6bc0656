package rounds

import (
	"context"

	"waggle/broker/internal/delivery"
	"waggle/broker/internal/process"
	"waggle/pg"
)

// Sweeper settles the open messages that are no longer in the log. It is safe for concurrent use.
type Sweeper struct {
	db     *pg.DB
	tasks  *process.Tasks
	engine *delivery.Engine
}

// NewSweeper returns a sweeper whose background work ends with tasks.
func NewSweeper(db *pg.DB, tasks *process.Tasks, engine *delivery.Engine) *Sweeper {
	return &Sweeper{db: db, tasks: tasks, engine: engine}
}

// DropRemoved settles the messages of a queue that lie before the start of their logs. Leased ones follow later.
func (s *Sweeper) DropRemoved(ctx context.Context, queue int64) error {
	hasLeased, err := s.engine.DropTruncated(ctx, queue)
	if hasLeased {
		s.DropRemovedSoon(queue)
	}
	return err
}

// DropRemovedSoon is DropRemoved in the background.
func (s *Sweeper) DropRemovedSoon(queue int64) {
	s.engine.Sweep(s.tasks.Context(), s.db.CurrentHistory(), queue, nil)
}

// DropCompacted settles, in the background, the messages that compaction has removed from one segment of a queue:
// those from base+lows[i] up to, but not including, base+highs[i].
func (s *Sweeper) DropCompacted(history pg.History, queue int64, segment pg.Place, lows, highs []int) {
	removals := make([]delivery.Removal, len(lows))
	for i := range removals {
		removals[i].Partition = segment.Partition
		removals[i].Span = delivery.Span{First: segment.Base + int64(lows[i]), End: segment.Base + int64(highs[i])}
	}
	s.engine.Sweep(s.tasks.Context(), history, queue, removals)
}
