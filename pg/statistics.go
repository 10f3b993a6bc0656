package pg

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/lib/retry"
	"waggle/pg/internal/agenda"
)

// Statistics brings the counters of partitions and queues up to date. A pass costs what has changed since the last one,
// and a look at a few dozen partitions beyond, so that what went unsaid is found in time. Two passes at once, on two
// brokers say, do no harm: each locks the counters that it changes.
type Statistics struct {
	db *DB
	// do runs one short transaction with the settings of a job.
	do func(context.Context, func(context.Context, pgx.Tx) error) error
	// walkedAt is when a pass of these last walked.
	walkedAt time.Time
	// swept says that Batch has looked for the sums of deleted queues.
	swept bool
	// behind says that the last pass left something, and restsUntil how long the passes after it take it slowly.
	behind     bool
	restsUntil time.Time
	// analyzes is when outgrown tables are looked for again after that has failed.
	analyzes time.Time
	// page and batch are how many partitions at most are looked at and counted in one statement. They fall when that takes too long: groups
	// count, too.
	page, batch int
	// look is how many index entries a pass looks at. It falls when a pass does not come to its end.
	look int
	// failures belong to single partitions, which keep their old counters.
	failures walkFailures
	// upto is the last row of touched that belongs to the passes under way, zero when there is none. What is written meanwhile waits for the
	// next run: partitions with a live lease are touched again each time they are counted.
	upto int64
	// touchedFrom is the first row of touched that may exist, and pickFrom the first that the passes under way have yet
	// to count. They keep a pass from reading the dead rows that a held snapshot keeps.
	touchedFrom, pickFrom int64
	// settled says that no row up to upto can still commit.
	settled bool
	// history is the one in which those rows were read.
	history History
	// changes is told of the partitions that are counted.
	changes *agenda.Feed
}

// StatisticsReport is what one pass did.
type StatisticsReport struct {
	// Counted are the partitions whose counters were brought up to date.
	Counted int64
	// More says that something is left that was known when the pass began.
	More bool
}

const (
	// statisticsSegments bounds the index entries looked at for what is new, per call.
	statisticsSegments = 20000
	leastSegments      = 100
	statisticsTouched  = 1000
	// mostTouched bounds the words that wait when no pass comes to its end: some 70 MB.
	mostTouched = 1_000_000
	// countPartitions and countSegments bound one transaction.
	countPartitions = 100
	countSegments   = 1000
	// quickCount is the time of a statement that might as well have been twice as large.
	quickCount = 300 * time.Millisecond
	// statisticsWalk partitions are looked at by a pass, statisticsFirst by each page of the first walk.
	statisticsWalk  = 48
	statisticsFirst = 1000
	// walkEvery is the least time between two walks: an idle database is to be left alone.
	walkEvery = 30 * time.Second
	// advanceEvery is how far the passes of an idle database may be noted behind what they have seen.
	advanceEvery = time.Minute
	// restFactor is how many times as long as it took the leader rests after a transaction: counting a hundred thousand new partitions
	// would else take a third from those who write and read. One that is still behind after restTime rests no more.
	restFactor = 3
	restTime   = 2 * time.Minute
	// passTime is kept free for a pass that is under way when the run of its job ends: unfinished ones are done again.
	passTime = 15 * time.Second
	// analyzeTime bounds what is done for outgrown tables. When that fails, autovacuum has analyzeRest for them: it leaves a table alone
	// while we are at it.
	analyzeTime = 10 * time.Second
	analyzeRest = 5 * time.Minute
	// refreshTime bounds the walk of a pass that somebody waits for.
	refreshTime = 5 * time.Second
)

// Statistics returns the passes of a reign.
func (f *Fenced) Statistics() *Statistics { return newStatistics(f.db, f.changes, f.Do) }

// Statistics returns passes that need no reign.
func (d *DB) Statistics() *Statistics {
	return newStatistics(d, &agenda.Feed{}, func(ctx context.Context, run func(context.Context, pgx.Tx) error) error {
		return d.write(ctx, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, statement("leader_job_settings"), "0", false); err != nil {
				return fmt.Errorf("set job settings: %w", err)
			}
			return run(ctx, tx)
		})
	})
}

func newStatistics(
	d *DB, changes *agenda.Feed, do func(context.Context, func(context.Context, pgx.Tx) error) error,
) *Statistics {
	return &Statistics{
		db: d, changes: changes, do: do, page: statisticsFirst, batch: countPartitions, look: statisticsSegments,
	}
}

// statisticsState is the row of the pass.
type statisticsState struct {
	appended       *time.Time
	walked, rounds int64
	touched        int64
	settled        bool
}

// Pass counts what has changed. An error may be of single partitions that could not be counted; all others are.
func (s *Statistics) Pass(ctx context.Context) (StatisticsReport, error) {
	var report StatisticsReport
	if err := s.pass(ctx, statisticsWalk, &report); err != nil {
		return report, fmt.Errorf("statistics pass: %w", err)
	}
	return report, s.failures.end()
}

// Batch is a pass as a job runs it: it walks now and then.
func (s *Statistics) Batch(ctx context.Context) (rows int64, more bool, err error) {
	page := 0
	if time.Since(s.walkedAt) >= walkEvery {
		page = statisticsWalk
	}
	if !s.swept {
		s.swept = true // a failure must not keep the counters from being updated
		if err := s.do(ctx, deleteOrphanedSums); err != nil {
			return 0, false, fmt.Errorf("delete the sums of deleted queues: %w", err)
		}
	}
	if !s.behind {
		s.restsUntil = time.Now().Add(restTime)
	}
	if time.Now().After(s.analyzes) && s.db.analyzeOutgrown(ctx) != nil {
		s.analyzes = time.Now().Add(analyzeRest) // the counters do not need it
	}
	var report StatisticsReport
	if err := s.pass(ctx, page, &report); err != nil {
		return report.Counted, false, fmt.Errorf("statistics pass: %w", err)
	}
	s.behind = report.More
	if page > 0 && !report.More {
		s.walkedAt = time.Now()
	}
	if report.More && !endsSoon(ctx) {
		return report.Counted, true, nil
	}
	return report.Counted, false, s.failures.end()
}

func deleteOrphanedSums(ctx context.Context, tx pgx.Tx) error {
	_, err := tx.Exec(ctx, statement("statistics_orphans"))
	return err
}

// endsSoon tells whether another pass may not come to its end.
func endsSoon(ctx context.Context) bool {
	end, ends := ctx.Deadline()
	return ends && time.Until(end) < passTime
}

// Refresh is passes until nothing known is left, and a walk over all partitions, as far as the time allows.
func (s *Statistics) Refresh(ctx context.Context) (StatisticsReport, error) {
	var report StatisticsReport
	began := time.Now()
	for more := true; more && time.Since(began) < refreshTime; {
		one := StatisticsReport{}
		if err := s.pass(ctx, 0, &one); err != nil {
			return report, fmt.Errorf("refresh statistics: %w", err)
		}
		report.Counted, more = report.Counted+one.Counted, one.More
	}
	for at, ended := int64(0), false; !ended && time.Since(began) < refreshTime; {
		var err error
		if at, ended, err = s.walk(ctx, at, statisticsFirst, &report); err != nil {
			return report, fmt.Errorf("refresh statistics: %w", err)
		}
	}
	return report, nil
}

func (s *Statistics) pass(ctx context.Context, page int, report *StatisticsReport) (err error) {
	look := s.look
	s.look = max(look/8, leastSegments)
	defer func() {
		if err == nil {
			s.look = min(2*look, statisticsSegments)
		}
	}()
	// The safe point comes before everything that it bounds.
	safe, err := s.db.SafePoint(ctx)
	if err != nil {
		return err
	}
	if history := s.db.History(); history != s.history {
		s.history = history
		s.upto, s.touchedFrom = 0, 0
	}
	var state statisticsState
	row := s.db.pool.QueryRow(ctx, statement("statistics_state"), s.touchedFrom)
	if err := row.Scan(&state.appended, &state.walked, &state.rounds, &state.touched, &state.settled); err != nil {
		return fmt.Errorf("read state: %w", err)
	}
	upto, err := s.appended(ctx, state.appended, safe, look, report)
	if err != nil {
		return err
	}
	if s.upto == 0 {
		s.upto, s.settled = state.touched, state.settled
		s.pickFrom = s.touchedFrom
	}
	if err := s.touched(ctx, report); err != nil {
		return err
	}
	if state.rounds == 0 && page > 0 {
		page = statisticsFirst
	}
	walked, ended := state.walked, false
	if page > 0 {
		next, last, err := s.walk(ctx, state.walked, page, report)
		if err != nil {
			return err
		}
		walked, ended = next, last
		report.More = report.More || state.rounds == 0 && !ended
	}

	passed := agenda.Pass{Safe: safe, Behind: report.More}
	if state.appended != nil {
		passed.From, passed.To = *state.appended, *state.appended
	}
	if report.Counted == 0 && page == 0 && state.appended != nil && upto.Sub(*state.appended) < advanceEvery {
		s.changes.Passed(passed)
		return nil // nothing has happened: the next pass looks a little further back
	}

	if upto.After(passed.To) {
		passed.To = upto
	}
	s.changes.Passed(passed)
	return s.do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		_, err := tx.Exec(ctx, statement("statistics_advance"), upto, state.walked, walked, ended)
		return err
	})
}

// analyzeOutgrown tells the planner of tables that have grown beyond what it knows of them.
func (d *DB) analyzeOutgrown(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, analyzeTime)
	defer cancel()
	statements, err := collect(ctx, d.pool, "outgrown", pgx.RowTo[string])
	if err != nil {
		return err
	}
	for _, sql := range statements {
		if _, err := d.pool.Exec(ctx, sql); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

// appended counts the partitions that got segments, and says up to where all are counted.
func (s *Statistics) appended(ctx context.Context, since *time.Time, safe time.Time, limit int, report *StatisticsReport) (time.Time, error) {
	if since == nil {
		// Nothing was counted ever: the first walk finds what is there, and this is where news begin.
		return safe, nil
	}
	for ; ; limit *= 4 {
		var partitions []int64
		var last *time.Time
		var more bool
		row := s.db.pool.QueryRow(ctx, statement("statistics_appended"), *since, limit)
		if err := row.Scan(&partitions, &last, &more); err != nil {
			return safe, fmt.Errorf("find new segments: %w", err)
		}
		if more && !last.After(*since) {
			continue // that many at one instant: a longer look gets past it
		}
		if err := s.count(ctx, partitions, true, report); err != nil {
			return safe, err
		}
		if more && last.Before(safe) {
			report.More = true
			return *last, nil
		}
		return safe, nil
	}
}

// touched counts the partitions that somebody has left word of.
func (s *Statistics) touched(ctx context.Context, report *StatisticsReport) error {
	if s.upto == 0 {
		return nil
	}
	for seen := 0; seen < statisticsTouched; {
		var rows, partitions []int64
		picked := s.db.pool.QueryRow(ctx, statement("statistics_pick"), s.upto, s.batch, s.pickFrom)
		if err := picked.Scan(&rows, &partitions); err != nil {
			return fmt.Errorf("select changed partitions: %w", err)
		}
		if len(rows) == 0 {
			if s.settled {
				s.touchedFrom = s.upto + 1
			}
			s.upto = 0
			return nil
		}
		s.pickFrom = rows[0]
		if err := s.count(ctx, partitions, false, report); err != nil {
			return err
		}
		err := s.do(ctx, func(ctx context.Context, tx pgx.Tx) error {
			_, err := tx.Exec(ctx, statement("statistics_seen"), rows)
			return err
		})
		if err != nil {
			return fmt.Errorf("clear changed partitions: %w", err)
		}
		if seen += len(rows); endsSoon(ctx) {
			break
		}
	}
	report.More = true
	return nil
}

// walk counts those of a page of partitions whose counters do not fit. It returns where the next page begins, and whether this was the last.
func (s *Statistics) walk(ctx context.Context, after int64, page int, report *StatisticsReport) (next int64, ended bool, err error) {
	var wrong []int64
	for {
		page = min(page, s.page)
		var seen int
		began := time.Now()
		err = s.do(ctx, func(ctx context.Context, tx pgx.Tx) error {
			// It joins ranges with each other, which takes no index.
			if _, err := tx.Exec(ctx, statement("leader_job_settings"), "0", true); err != nil {
				return err
			}
			return tx.QueryRow(ctx, statement("statistics_walk"), after, page).Scan(&wrong, &next, &seen)
		})
		if page > 1 && ctx.Err() == nil && StatementTimedOut(err) {
			s.page = max(page/8, 1)
			continue
		}
		if err != nil {
			next, err = s.db.goPast(ctx, &s.failures, "walk_past", after, fmt.Errorf("scan partitions: %w", err))
			return next, err == nil && next == 0, err
		}
		if time.Since(began) < quickCount {
			s.page = min(2*s.page, statisticsFirst)
		}
		if ended = seen < page; ended {
			next = 0
		}
		return next, ended, s.count(ctx, wrong, true, report)
	}
}

// count brings the counters of partitions up to date. One that takes too long even alone keeps those that it has. It rests between
// transactions where that is asked for.
func (s *Statistics) count(ctx context.Context, partitions []int64, rests bool, report *StatisticsReport) error {
	s.changes.Changed(partitions)
	for len(partitions) > 0 {
		batch := partitions[:min(len(partitions), s.batch)]
		var counted int64
		var cut bool
		began := time.Now()
		err := s.do(ctx, func(ctx context.Context, tx pgx.Tx) (err error) {
			counted, cut, err = countIn(ctx, tx, batch)
			return err
		})
		slow := ctx.Err() == nil && StatementTimedOut(err)
		if slow && len(batch) > 1 {
			s.batch = max(len(batch)/8, 1)
			continue
		}
		partitions = partitions[len(batch):]
		if err != nil {
			err = fmt.Errorf("count partitions starting at %d: %w", batch[0], err)
			if !slow || !s.failures.pass(ctx, err) {
				return err
			}
			continue
		}
		used := time.Since(began)
		if used < quickCount {
			s.batch = min(2*s.batch, countPartitions)
		}
		if rests {
			s.rest(ctx, used)
		}
		report.Counted += counted
		report.More = report.More || cut
	}
	return nil
}

// rest leaves the database to others for a while after it was used for so long.
func (s *Statistics) rest(ctx context.Context, used time.Duration) {
	if time.Now().After(s.restsUntil) || endsSoon(ctx) {
		return
	}
	_ = retry.Sleep(ctx, restFactor*used)
}

func countIn(ctx context.Context, tx pgx.Tx, partitions []int64) (counted int64, cut bool, err error) {
	batch := &pgx.Batch{}
	batch.Queue(statement("statistics_make"), partitions)
	batch.Queue(statement("statistics_lock"), partitions)
	batch.Queue(statement("statistics_count"), partitions, countSegments).QueryRow(func(row pgx.Row) error {
		return row.Scan(&counted, &cut)
	})
	return counted, cut, tx.SendBatch(ctx, batch).Close()
}

// Touch leaves word of partitions whose cursors have moved. It is best effort: what is lost is found by a walk, and so is what is not said
// because very much waits to be counted.
func (d *DB) Touch(ctx context.Context, partitions []int64) error {
	var last int64
	err := d.write(ctx, func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, statement("statistics_touch"), partitions, d.touched.Load(), mostTouched).Scan(&last)
	})
	if err == nil {
		d.touched.Store(last)
	}
	return err
}

// StatisticsAge is how long ago a pass ended, negative when none has.
func (d *DB) StatisticsAge(ctx context.Context) (seconds float64, err error) {
	err = d.pool.QueryRow(ctx, statement("statistics_age")).Scan(&seconds)
	return seconds, err
}
