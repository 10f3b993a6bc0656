package changefeed

import (
	"context"
	"fmt"
	"time"

	"waggle/pg"
	"waggle/pg/changefeed/store"
)

const (
	// keep is the least time for which a notice is visible.
	keep       = 2 * maxPause
	cleanBatch = 5000
)

// Cleaner deletes the notices that had committed by an earlier run. It goes by this process's clock, because a notice's
// timestamp precedes its commit and the database's clock can step. The zero value is ready. It is not safe for
// concurrent use.
type Cleaner struct {
	history pg.History
	// The notices up to the name done are deleted. Those below horizon were visible at horizonAt.
	done, horizon string
	horizonAt     time.Time
}

// Clean is a batch of a leader job.
func (c *Cleaner) Clean(ctx context.Context, db *pg.DB, fenced *pg.Fenced) (rows int64, more bool, err error) {
	if history := db.CurrentHistory(); history != c.history {
		*c = Cleaner{history: history, done: store.Prefix, horizon: store.Prefix}
	}
	if time.Since(c.horizonAt) < keep {
		return 0, false, nil
	}

	deleted, err := store.Delete(pg.InHistory(ctx, c.history), fenced, c.done, c.horizon, cleanBatch)
	if err != nil {
		return 0, false, fmt.Errorf("delete change notices: %w", err)
	}
	c.done = deleted.Last
	if deleted.Rows >= cleanBatch {
		return deleted.Rows, true, nil
	}

	c.horizon, c.horizonAt = deleted.Horizon, time.Now()
	return deleted.Rows, false, nil
}
