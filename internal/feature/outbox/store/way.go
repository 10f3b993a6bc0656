package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// way names the SQL that finds the due rows. Both ways find the same rows in one snapshot, so the choice affects only
// the cost, and may be outdated.
type way string

const (
	// bySequence reads rows in the order in which they are relayed, and passes those that have failed or are not due.
	bySequence way = "due_by_sequence"
	// byTime reads only due rows, but all of them, and sorts them.
	byTime way = "due_by_time"
)

// chooseWay returns the cheaper way for the bound that from and since give; see bound.sql.
func (t Table) chooseWay(ctx context.Context, from int64, since time.Time) (way, error) {
	for _, condition := range []string{"walk_is_wasteful", "few_are_due"} {
		holds, err := query(ctx, t, pgx.RowTo[bool], t.statementBy(byTime, condition), from, since)
		if err != nil || !holds[0] {
			return bySequence, err
		}
	}
	return byTime, nil
}
