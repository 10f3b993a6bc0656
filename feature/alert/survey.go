package alert

import (
	"context"

	"waggle/feature/alert/store"
	"waggle/pg"
)

// How many queues a check examines without a reason. A check of groups reads all their partitions.
const groupPage, sizePage = 50, 500

// survey chooses the queues for a check, so that its cost does not grow with the idle ones. The first run
// covers all queues. Later runs cover those with unfinished messages, according to the statistics or the last run, and
// the next page of the others.
type survey struct {
	started  bool
	afterID  int64
	suspects []pg.QueueName
}

// scope returns the IDs of the queues for the next run, or nil for all.
func (s *survey) scope(ctx context.Context, db *pg.DB, page int) ([]int64, error) {
	if !s.started {
		return nil, nil
	}

	next, err := store.SurveyQueues(ctx, db, s.afterID, page, s.suspects)
	if err != nil {
		return nil, err
	}
	s.afterID = next.Last
	return next.Queues, nil
}

// finish ends a successful run. The next one covers the suspects, so no alert ends because its queue was left out.
func (s *survey) finish(suspects []pg.QueueName) {
	s.started = true
	s.suspects = suspects
}
