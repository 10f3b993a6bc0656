// Package sweep lets a job that deletes in index order continue where it stopped. While a snapshot is held, the index
// keeps the entries of deleted rows, and each batch from the start would read all those of the batches before it.
//
// A statement's last two parameters are the size of a batch and a JSON object with a position for each range that it
// sweeps, such as a table or one group's rows. A missing position means the start. For each range, the statement
// returns its key, the number of deleted rows, and the highest position among them.
//
// A row can remain behind a position: it was locked, it committed late, or the clock was set back. Each range is
// therefore swept from its start once an hour. Use this package only where that delay is harmless.
//
// A statement with a range for each queue, group or partition visits one page of them, after the position "after".
// It returns that key with the last one of a full page, or else with null. The first run visits all pages. Each later
// run visits one, so that its cost does not grow with their number. It goes on while pages have much work, and to the
// end if the cycle has taken too many runs.
package sweep

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	// fewRows is how many deleted rows a range may read again. It gets a position beyond that.
	fewRows = 256
	// restartEvery is how long a position is trusted.
	restartEvery = time.Hour
	// maxRanges bounds the memory of one statement.
	maxRanges = 10_000
	// busyRows are worth a visit to the next page.
	busyRows = 100
	// maxCycle is the most runs that a visit to all pages takes.
	maxCycle = 24
	pageKey  = "after"
)

type contextKey struct{}

// WithPositions returns a context in which sweeps keep their positions. It must not outlive a history of the
// database, and each statement belongs to one goroutine. In any other context, each batch begins at the start.
func WithPositions(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, &sync.Map{})
}

// Sweep holds the positions of one statement.
type Sweep struct {
	sql    string
	ranges map[string]progress
	// after precedes the next page, and is nil for the first. visitedAll says that the last page has been reached.
	after      json.RawMessage
	visitedAll bool
	// pages counts those that this cycle has left behind.
	pages int
}

type progress struct {
	rows      int64
	position  json.RawMessage
	restartAt time.Time
}

// Of returns the sweep of a statement.
func Of(ctx context.Context, sql string) *Sweep {
	fresh := &Sweep{sql: sql, ranges: map[string]progress{}}
	sweeps, found := ctx.Value(contextKey{}).(*sync.Map)
	if !found {
		return fresh
	}

	kept, _ := sweeps.LoadOrStore(sql, fresh)
	return kept.(*Sweep)
}

// Transactor runs a transaction. *pg.Fenced implements it.
type Transactor interface {
	Do(ctx context.Context, run func(context.Context, pgx.Tx) error) error
}

// Run deletes a batch of about size rows. args are the statement's other parameters.
func Run(ctx context.Context, db Transactor, sql string, size int64, args ...any) (rows int64, more bool, err error) {
	s := Of(ctx, sql)
	for {
		var batch Batch
		err := db.Do(ctx, func(ctx context.Context, tx pgx.Tx) (err error) {
			batch, err = s.Delete(ctx, tx, size, args...)
			return err
		})
		if err != nil {
			return rows, false, err
		}

		s.Advance(batch)
		rows += batch.Rows
		if batch.full || !s.continues(batch) {
			return rows, batch.full, nil
		}
	}
}

// continues reports whether a run goes on to the next page.
func (s *Sweep) continues(last Batch) bool {
	return s.after != nil && (!s.visitedAll || last.Rows >= busyRows || s.pages >= maxCycle)
}

// Batch is what one statement has deleted.
type Batch struct {
	// Rows is the sum over all ranges.
	Rows   int64
	full   bool
	began  time.Time
	ranges []deletion
}

type deletion struct {
	Key      string
	Rows     int64
	Position []byte
}

// Delete runs the statement in the caller's transaction. Call Advance after the commit.
func (s *Sweep) Delete(ctx context.Context, tx pgx.Tx, size int64, args ...any) (Batch, error) {
	batch := Batch{began: time.Now()}
	positions, err := json.Marshal(s.positions(batch.began))
	if err != nil {
		return Batch{}, err
	}

	rows, err := tx.Query(ctx, s.sql, append(args, size, string(positions))...)
	if err == nil {
		batch.ranges, err = pgx.CollectRows(rows, pgx.RowToStructByPos[deletion])
	}
	if err != nil {
		s.endRestarts(batch.began) // a restart may have too many dead rows to pass within the statement's timeout
		return Batch{}, err
	}

	for _, deleted := range batch.ranges {
		batch.Rows += deleted.Rows
	}
	batch.full = batch.Rows >= size
	return batch, nil
}

func (s *Sweep) positions(now time.Time) map[string]json.RawMessage {
	positions := map[string]json.RawMessage{pageKey: s.after}
	for key, p := range s.ranges {
		if p.rows >= fewRows && now.Before(p.restartAt) {
			positions[key] = p.position
		}
	}
	return positions
}

// Advance moves the positions past a committed batch.
func (s *Sweep) Advance(batch Batch) {
	if len(s.ranges) >= maxRanges {
		clear(s.ranges)
	}

	var after json.RawMessage
	for _, deleted := range batch.ranges {
		if deleted.Key == pageKey {
			after = deleted.Position
		} else {
			s.advanceRange(deleted, batch)
		}
	}

	if !batch.full {
		s.after = after
		s.pages++
		if after == nil {
			s.visitedAll = true
			s.pages = 0
		}
	}
}

func (s *Sweep) advanceRange(deleted deletion, batch Batch) {
	p, known := s.ranges[deleted.Key]
	if deleted.Rows > 0 {
		p.rows += deleted.Rows
		p.position = deleted.Position
	} else if !known || batch.full { // other ranges may have filled the batch before this one was read
		return
	}

	if !batch.began.Before(p.restartAt) {
		p.restartAt = batch.began.Add(restartEvery)
	}
	s.ranges[deleted.Key] = p
}

// endRestarts puts off the restarts that are due.
func (s *Sweep) endRestarts(now time.Time) {
	for key, p := range s.ranges {
		if !now.Before(p.restartAt) {
			p.restartAt = now.Add(restartEvery)
			s.ranges[key] = p
		}
	}
}
