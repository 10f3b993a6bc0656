package pg

import (
	"context"
	"fmt"
)

// walkSize is how many partitions a walk looks at in one statement, most at most. It falls when that takes too long.
type walkSize struct{ now, most int }

// shrink tells whether the page that failed is to be tried again with fewer partitions.
func (w *walkSize) shrink(ctx context.Context, err error) bool {
	if w.now == 1 || ctx.Err() != nil || !StatementTimedOut(err) {
		return false
	}
	w.now = max(w.now/8, 1)
	return true
}

func (w *walkSize) grow() { w.now = min(2*w.now, w.most) }

// goPast notes that a look at the one partition after at took too long, and returns that partition: the walk goes on behind it, and it has
// its turn again in the next round. It is 0 when it was the last. The statement finds it. Other errors are given back.
func (d *DB) goPast(ctx context.Context, failures *walkFailures, name statementName, at int64, err error) (next int64, _ error) {
	if !StatementTimedOut(err) || !failures.pass(ctx, err) {
		return at, err
	}
	if err := d.pool.QueryRow(ctx, statement(name), at).Scan(&next); err != nil {
		return at, fmt.Errorf("skip slow partition: %w", err)
	}
	return next, nil
}
