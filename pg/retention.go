package pg

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/domain/jobinfo"
	"waggle/pg/internal/agenda"
)

// Retention walks the partitions of one installation and takes away what their queues' options give up. It works on
// whole segments, a few partitions a transaction, in the lock order partition, counters, cursor. It remembers how far it has come,
// so one Retention serves one reign. Run belongs to one goroutine and Forget to one, which may be another. Two
// Retentions at once, on two brokers say, do no harm.
type Retention struct {
	fenced *Fenced
	// swept and forgotten are the last partitions that Run and Forget have looked at.
	swept     int64
	forgotten int64
	// backlog are partitions that a visit has left with more to do. They do not wait until the walk has come round: with many idle
	// partitions that takes minutes, in which a busy one grows faster than a visit takes away. Those in held were locked by somebody
	// when they were visited, and join the backlog with the next call.
	backlog, held map[int64]overdue
	// page and forgets are how many partitions Run and Forget look at in one statement: groups count, too.
	page, forgets walkSize
	// together is how many partitions share a transaction, fewer after one that failed.
	together int
	// sweeping and forgetting are what went wrong so far in the walks of Run and Forget.
	sweeping, forgetting walkFailures
	// removals and expiries say which partitions Run and Forget must examine.
	removals, expiries *agenda.Agenda
	// versions has the queues that may have a rule, as of the last Run.
	versions map[int64]int64
	// firstOffsets lets Forget pass the dead rows at the start of partitions.
	firstOffsets map[int64]int64
}

// walkFailures are errors that a walk meets and goes past, to return them at its end: one partition must not keep all that are behind
// it from their turn.
type walkFailures []error

// mostFailures of a walk are told.
const mostFailures = 10

// pass says that an error belongs to one partition, and notes it. One that the next partition would meet as well ends the call.
func (f *walkFailures) pass(ctx context.Context, err error) bool {
	var refused *pgconn.PgError
	if ctx.Err() != nil || !errors.As(err, &refused) {
		return false
	}
	switch refused.Code[:2] {
	case "08", "25", "53", "58":
		return false
	case "57":
		if !StatementTimedOut(err) {
			return false
		}
	}
	if len(*f) < mostFailures {
		*f = append(*f, err)
	}
	return true
}

// end returns what was noted, and begins anew.
func (f *walkFailures) end() error {
	err := errors.Join(*f...)
	*f = nil
	return err
}

// RetentionReport is what one call of Run did.
type RetentionReport struct {
	// Deleted and Emptied count segments: gone, or without a body but with its ids.
	Deleted, Emptied int64
	// Moved counts cursors that had fallen behind.
	Moved int64
	// More says that the walk should go on at once.
	More bool
	// ByQueue counts messages, by the queue they were taken from.
	ByQueue map[int64]Removal
	// Skipped are the queues whose options this build does not understand. They keep everything.
	Skipped []SkippedQueue
}

// Removal counts the messages that retention took, by the rule that gave them up: their age, that they were consumed, or
// how long they had waited. Steps counts how often some were taken from a partition.
type Removal struct{ Expired, Completed, Evicted, Steps int64 }

// SkippedQueue is a queue that keeps everything, and why.
type SkippedQueue struct {
	Tenant uuid.UUID
	Queue  string
	Reason string
}

// overdue is a partition where a rule seems to apply. When its queue has been configured since these rules were read, nothing is taken by
// them, and the next walk finds it again.
type overdue struct {
	partition, queue int64
	rules            retentionRules
}

const (
	retentionPage = 2000
	// A step holds the row locks of its partitions, so it is small: appends wait behind it. Together, partitions share the price of a
	// transaction, which is several times that of taking a few segments away.
	retentionTogether = 16
	// retentionSegments and retentionBytes are shared by the partitions of a step. Under load most steps have one partition, because
	// flushes hold the others.
	retentionSegments = 512
	retentionBytes    = 4 << 20
	// stepsPerVisit keeps busy partitions from starving all others.
	stepsPerVisit = 20
	// catchUpTime bounds the visits to the backlog between two pages of the walk, which must go on, too.
	catchUpTime = 200 * time.Millisecond
	// idleLook bounds the time spent on looking, per call, while there is nothing to do; a call with work goes on for
	// busyLook.
	idleLook    = 100 * time.Millisecond
	busyLook    = time.Second
	forgetBatch = 500
	// maxFirstOffsets bounds a parameter of each statement of Forget.
	maxFirstOffsets = 5000
)

// Retention returns a walk over all partitions under this reign.
func (f *Fenced) Retention() *Retention {
	whole := walkSize{retentionPage, retentionPage}
	return &Retention{
		fenced: f, page: whole, forgets: whole, together: retentionTogether, backlog: map[int64]overdue{}, held: map[int64]overdue{},
		removals: f.changes.Agenda("removals"), expiries: f.changes.Agenda("expiries"), firstOffsets: map[int64]int64{},
	}
}

// Rows is what a job counts.
func (r RetentionReport) Rows() int64 { return r.Deleted + r.Emptied }

func (r *RetentionReport) removed(queue int64, n Removal) {
	if n.Expired+n.Completed+n.Evicted == 0 {
		return
	}
	if r.ByQueue == nil {
		r.ByQueue = map[int64]Removal{}
	}
	before := r.ByQueue[queue]
	r.ByQueue[queue] = Removal{
		Expired: before.Expired + n.Expired, Completed: before.Completed + n.Completed,
		Evicted: before.Evicted + n.Evicted, Steps: before.Steps + 1,
	}
}

// Run goes on with the walk for a bounded time, and returns at its end at the latest. What went wrong with single partitions is
// returned there.
func (r *Retention) Run(ctx context.Context) (RetentionReport, error) {
	began := time.Now()
	var report RetentionReport
	maps.Copy(r.backlog, r.held)
	clear(r.held)

	hasRules, err := r.followRules(ctx)
	if err != nil {
		return report, err
	}
	if !hasRules {
		r.swept = 0
		clear(r.backlog)
		return report, r.sweeping.end()
	}

	for {
		if err := r.catchUp(ctx, &report); err != nil {
			return report, err
		}
		looked := time.Now()
		page, err := r.look(ctx, &report)
		if r.page.shrink(ctx, err) {
			report.More = true
			return report, nil
		}
		if err != nil {
			err = fmt.Errorf("find retention candidates: %w", err)
			if r.swept, err = r.fenced.db.goPast(ctx, &r.sweeping, "walk_past", r.swept, err); err != nil {
				return report, err
			}
			if report.More = r.swept != 0; !report.More {
				return report, r.sweeping.end()
			}
			return report, nil
		}
		last := page.seen < page.Walk
		if time.Since(looked) < idleLook {
			r.page.grow()
		}
		due := slices.DeleteFunc(page.due, func(d overdue) bool {
			_, waits := r.backlog[d.partition]
			return waits
		})
		if page.Planned { // what does not fit into this call returns in the next round, and must not come last again
			rand.Shuffle(len(due), func(i, j int) { due[i], due[j] = due[j], due[i] })
			r.swept = page.last
		}
		for len(due) > 0 {
			some := due[:min(len(due), r.together)]
			due = due[len(some):]
			if err := r.visit(ctx, some, &report); err != nil {
				return report, err
			}
			if !page.Planned {
				r.swept = some[len(some)-1].partition
			}
			if time.Since(began) > busyLook {
				report.More = true
				return report, nil
			}
		}
		r.swept = page.last
		if last {
			r.swept = 0
		}
		if last || page.Planned {
			report.More = page.More || len(r.backlog) > 0
			return report, r.sweeping.end()
		}
		busy := report.Rows() > 0
		if spent := time.Since(began); spent > busyLook || spent > idleLook && !busy {
			report.More = busy || len(r.backlog) > 0
			return report, nil
		}
	}
}

// walkPage is a page of the walk: how many partitions were seen, the last of them, and those that seem due.
type walkPage struct {
	agenda.Page
	seen int
	last int64
	due  []overdue
}

// look finds the next page of the walk.
func (r *Retention) look(ctx context.Context, report *RetentionReport) (page walkPage, err error) {
	var waits agenda.Waits
	page.Page = r.removals.Next(r.swept, r.page.now)
	err = r.fenced.Look(ctx, func(ctx context.Context, tx pgx.Tx) error {
		queues, err := r.queues(ctx, tx, page.Page, report)
		if err != nil {
			return err
		}
		var ids []int64
		var retention, completed, maxWait []*float64
		for id, rules := range queues {
			ids = append(ids, id)
			retention = append(retention, rules.retention)
			completed = append(completed, rules.completed)
			maxWait = append(maxWait, rules.maxWait)
		}
		var partitions, owners []int64
		arguments := []any{r.swept, page.Walk, ids, retention, completed, maxWait, page.Listed}
		err = tx.QueryRow(ctx, statement("retention_candidates"), arguments...).
			Scan(&page.seen, &page.last, &partitions, &owners, &waits)
		for i, partition := range partitions {
			page.due = append(page.due, overdue{partition: partition, queue: owners[i], rules: queues[owners[i]]})
		}
		return err
	})
	if err != nil {
		r.removals.Reset()
		return page, err
	}

	r.removals.Record(waits, page.seen < page.Walk)
	return page, nil
}

// queues reads the rules of the queues on the next page of the walk.
func (r *Retention) queues(
	ctx context.Context, tx pgx.Tx, page agenda.Page, report *RetentionReport,
) (map[int64]retentionRules, error) {
	type queue struct {
		ID      int64
		Tenant  uuid.UUID
		Name    string
		Version int64
		Options []byte
	}
	rows, err := tx.Query(ctx, statement("retention_queues"), r.swept, page.Walk, page.Listed)
	if err != nil {
		return nil, err
	}
	// The statement's time runs until the last row has been read, so they are decoded afterwards.
	queues, err := pgx.CollectRows(rows, pgx.RowToStructByPos[queue])
	if err != nil {
		return nil, err
	}
	found := map[int64]retentionRules{}
	for _, q := range queues {
		var options map[string]json.RawMessage
		if err := json.Unmarshal(q.Options, &options); err != nil {
			return nil, fmt.Errorf("read options of queue %q: %w", q.Name, err)
		}
		rules, problem := readRetention(options)
		switch {
		case problem != "":
			report.Skipped = append(report.Skipped, SkippedQueue{Tenant: q.Tenant, Queue: q.Name, Reason: problem})
		case !rules.none():
			rules.version = q.Version
			found[q.ID] = rules
		}
	}
	return found, nil
}

// catchUp visits the partitions of the backlog once, while there is time. The order of a map is another one each time, so that all have
// their turn.
func (r *Retention) catchUp(ctx context.Context, report *RetentionReport) error {
	began := time.Now()
	for due := slices.Collect(maps.Values(r.backlog)); len(due) > 0; {
		some := due[:min(len(due), r.together)]
		due = due[len(some):]
		if err := r.visit(ctx, some, report); err != nil {
			return err
		}
		if time.Since(began) > catchUpTime {
			return nil
		}
	}
	return nil
}

// visit makes several steps on the partitions. Those that need more are in the backlog afterwards.
func (r *Retention) visit(ctx context.Context, due []overdue, report *RetentionReport) error {
	for steps := 0; steps < stepsPerVisit && len(due) > 0; steps++ {
		more, missed, err := r.step(ctx, due, report)
		if len(due) == 1 {
			missed = nil // it is gone
		}
		var refused *pgconn.PgError
		switch {
		case err == nil:
			if len(due) >= r.together {
				r.together = min(2*r.together, retentionTogether)
			}
		case len(due) > 1 && ctx.Err() == nil && errors.As(err, &refused):
			missed, r.together = due, max(r.together/2, 1) // all of them were locked for nothing
		case LockTimedOut(err):
			r.held[due[0].partition] = due[0]
		default:
			err = fmt.Errorf("apply retention to partition %d: %w", due[0].partition, err)
			if !r.sweeping.pass(ctx, err) {
				return err
			}
		}
		for _, d := range due {
			delete(r.backlog, d.partition)
		}
		for _, d := range more {
			r.backlog[d.partition] = d
		}
		for i := range missed {
			if err := r.visit(ctx, missed[i:i+1], report); err != nil {
				return err
			}
		}
		due = more
	}
	return nil
}

// step is one transaction on the partitions. It returns those that need another, and those that it has not locked: a single one is
// waited for, several are not.
func (r *Retention) step(ctx context.Context, due []overdue, report *RetentionReport) (more, missed []overdue, err error) {
	lock := statementName("flush_lock")
	if len(due) == 1 {
		lock = "flush_lock_wait"
	}
	var takings []taking
	err = r.fenced.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		limit := retentionSegments / len(due)
		takings, err = removeSegments(ctx, tx, lock, due, limit, jobinfo.ReasonRetention)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	for _, d := range due {
		at := slices.IndexFunc(takings, func(t taking) bool { return t.Partition == d.partition })
		if at < 0 {
			missed = append(missed, d)
			continue
		}
		t := takings[at]
		report.Deleted += t.Deleted
		report.Emptied += t.Emptied
		report.Moved += t.Moved
		report.removed(d.queue, Removal{Expired: t.Expired, Completed: t.Completed, Evicted: t.Evicted})
		if t.More {
			more = append(more, d)
		}
	}
	return more, missed, nil
}

// Forget goes on with a walk over the partitions where retention has been, for a bounded time, and deletes the rows whose ids have
// outlived their window. rows counts segments. What went wrong with single partitions is returned at the end of the walk.
func (r *Retention) Forget(ctx context.Context) (rows int64, more bool, err error) {
	for began := time.Now(); ; {
		deleted, last, err := r.forgetPage(ctx)
		rows += deleted
		switch {
		case err != nil:
			return rows, false, err
		case last:
			return rows, false, r.forgetting.end()
		case time.Since(began) > busyLook:
			return rows, rows > 0 || r.forgets.now < retentionPage, nil
		}
	}
}

// forgetPage makes one transaction on each partition of a page where something is due. The page has its turn again when that was
// not enough.
func (r *Retention) forgetPage(ctx context.Context) (rows int64, last bool, err error) {
	var seen int
	var upto int64
	var partitions []int64
	var windows []float64
	var waits agenda.Waits
	var firsts map[int64]int64
	page := r.expiries.Next(r.forgotten, r.forgets.now)
	err = r.fenced.Look(ctx, func(ctx context.Context, tx pgx.Tx) error {
		arguments := []any{r.forgotten, page.Walk, retentionOptions, page.Listed, r.firstOffsets}
		return tx.QueryRow(ctx, statement("retention_forget_page"), arguments...).
			Scan(&seen, &upto, &partitions, &windows, &waits, &firsts)
	})
	if err != nil {
		r.expiries.Reset()
	}
	if r.forgets.shrink(ctx, err) {
		return 0, false, nil
	}
	if err != nil {
		err = fmt.Errorf("find expired deduplication ids: %w", err)
		r.forgotten, err = r.fenced.db.goPast(ctx, &r.forgetting, "forget_past", r.forgotten, err)
		return 0, err == nil && r.forgotten == 0, err
	}

	last = seen < page.Walk
	r.expiries.Record(waits, last)
	if len(r.firstOffsets) > maxFirstOffsets {
		clear(r.firstOffsets)
	}
	maps.Copy(r.firstOffsets, firsts)

	unfinished := false
	for i, partition := range partitions {
		first := firsts[partition]
		deleted, err := r.fenced.execCount(ctx, "retention_forget", partition, windows[i], forgetBatch, first)
		if err != nil {
			err = fmt.Errorf("delete expired deduplication ids of partition %d: %w", partition, err)
			if !r.forgetting.pass(ctx, err) {
				return rows, false, err
			}
		}
		rows += deleted
		unfinished = unfinished || deleted == forgetBatch
	}
	if unfinished {
		return rows, false, nil
	}
	r.forgets.grow()
	if r.forgotten = upto; last {
		r.forgotten = 0
	}
	if page.Planned {
		last = !page.More
	}
	return rows, last, nil
}
