package store

import (
	"context"
	"math"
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

// chooseWay returns the cheaper way for a poll.
func (t Table) chooseWay(ctx context.Context, poll Poll) (way, error) {
	if poll.SearchUpTo == 0 {
		return bySequence, nil
	}
	if indexed, err := t.canSearch(ctx); err != nil || !indexed {
		return bySequence, err
	}

	wasteful, err := query(ctx, t, pgx.RowTo[bool], t.statement("walk_is_wasteful"),
		poll.From, poll.Since, poll.SearchUpTo)
	if err != nil || !wasteful[0] {
		return bySequence, err
	}
	few, err := query(ctx, t, pgx.RowTo[bool], t.statementBy(byTime, "few_are_due"), poll.From, poll.Since)
	if err != nil || !few[0] {
		return bySequence, err
	}
	return byTime, nil
}

// canSearch is false for an application's table in which byTime would walk all rows to find the claimed ones.
func (t Table) canSearch(ctx context.Context) (bool, error) {
	if t.Own == nil {
		return true, nil
	}
	missing, err := t.Own.MissingClaimIndex(ctx)
	return missing == "", err
}

// readAge tries a short walk, a search by due time and a full walk, until one of them has the answer.
func (t Table) readAge(ctx context.Context) (float64, error) {
	const from int64 = math.MinInt64
	indexed, err := t.canSearch(ctx)
	if err != nil {
		return 0, err
	}

	if indexed {
		for _, name := range []string{"age_by_short_walk", "age_by_time"} {
			ages, err := query(ctx, t, pgx.RowTo[*float64], t.statementBy(byTime, name), from, time.Time{})
			if err != nil {
				return 0, err
			}
			if ages[0] != nil {
				return *ages[0], nil
			}
		}
	}

	ages, err := query(ctx, t, pgx.RowTo[float64], t.statement("age"), from, time.Time{})
	if err != nil {
		return 0, err
	}
	return ages[0], nil
}
