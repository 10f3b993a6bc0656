package joblist

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"

	"waggle/feature/job"
	"waggle/feature/joblist/store"
	"waggle/internal/lib/textsearch"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// errPageEnd unwinds a scan whose page is full, or which has reached a limit.
var errPageEnd = errors.New("the page has ended")

// entry is a job as a source yields it.
type entry struct {
	position
	// queue is nil for an entry that only advances the position.
	queue *store.Queue
	// id is zero if it follows from the place.
	id uuid.UUID
	// message is zero unless isReadable.
	message    job.Message
	isReadable bool
	// owner is the task that the partition or the row names, if the message is not readable.
	owner string
	// pending is set for a timer.
	pending *store.Timer
	// isCancelled says that the timer no longer exists, because its job was cancelled.
	isCancelled bool
	// suspended is set for a suspended job in the first phase.
	suspended *store.Suspended
}

// source yields jobs in the order of their phase.
type source interface {
	// next returns nil at the end. The entry is valid until the next call. It calls scan.mayRead before each read.
	next(ctx context.Context) (*entry, error)
}

// scan is one request.
type scan struct {
	*Lister
	db     *pg.DB
	tenant uuid.UUID
	queues []*store.Queue
	query  Query
	plan   *plan
	// pattern is that of query.Contains.
	pattern *textsearch.Pattern

	cursor cursor
	// examined counts the jobs that the cursor has passed, and bytes their contents.
	examined, bytes int
	// deadline is set once the first job has been examined.
	deadline time.Time
	// listedDue holds the message IDs of this page's delayed and suspended jobs.
	listedDue map[uuid.UUID]bool
	// now is the time when the second phase began.
	now int64

	// matches wait for their states. rejected counts the earlier ones that were in another state.
	matches  []*match
	rejected int
	page     Page
}

func (s *scan) run(ctx context.Context) error {
	err := s.runPhases(ctx)
	if err != nil && !errors.Is(err, errPageEnd) {
		return err
	}

	isCut := err != nil
	err = s.addMatches(ctx)
	if err != nil && !errors.Is(err, errPageEnd) {
		return err
	}
	if isCut || err != nil {
		s.page.Truncated, s.page.NextAfter = true, s.cursor.String()
	}
	return nil
}

func (s *scan) runPhases(ctx context.Context) error {
	if !s.cursor.pastDelayed {
		if err := s.scanDue(ctx); err != nil {
			return err
		}
		s.cursor.pastDelayed = true
		s.cursor.position = position{at: endOfTime}
	}
	return s.scanOthers(ctx)
}

// scanDue merges the sources of the first phase.
func (s *scan) scanDue(ctx context.Context) error {
	sources, err := s.openDue(ctx)
	if err != nil {
		return err
	}
	heads, err := readHeads(ctx, sources)
	if err != nil {
		return err
	}

	for {
		first := indexOfFirst(heads, earliestFirst)
		if first < 0 {
			return nil
		}
		if s.cursor.began == 0 && heads[first].pending != nil {
			if s.cursor.began, err = s.readClock(ctx); err != nil {
				return err
			}
		}
		if err := s.examine(ctx, heads[first]); err != nil {
			return err
		}
		if heads[first], err = sources[first].next(ctx); err != nil {
			return err
		}
	}
}

func (s *scan) openDue(ctx context.Context) (sources []source, err error) {
	if s.plan.suspended && s.db.HasStep(migration.Steps) {
		sources = append(sources, s.openSuspended())
	}
	if !s.plan.delayed {
		return sources, nil
	}

	timers, err := s.openDelayed(ctx)
	return append(sources, timers), err
}

// scanOthers merges the sources of the second phase. Of entries with one position, it takes that of the first source.
func (s *scan) scanOthers(ctx context.Context) error {
	sources, err := s.openOthers(ctx)
	if err != nil {
		return err
	}
	heads, err := readHeads(ctx, sources)
	if err != nil {
		return err
	}

	endsAtSince := !s.query.Since.IsZero() && !s.plan.sinceFailure
	for {
		newest := indexOfFirst(heads, newestFirst)
		if newest < 0 || endsAtSince && heads[newest].time().Before(s.query.Since) {
			return nil
		}
		if heads[newest].compare(&s.cursor.position) < 0 {
			if err := s.examine(ctx, heads[newest]); err != nil {
				return err
			}
		}
		if heads[newest], err = sources[newest].next(ctx); err != nil {
			return err
		}
	}
}

// readHeads returns the first entry of each source, or nil for an empty one.
func readHeads(ctx context.Context, sources []source) (_ []*entry, err error) {
	heads := make([]*entry, len(sources))
	for i, source := range sources {
		if heads[i], err = source.next(ctx); err != nil {
			return nil, err
		}
	}
	return heads, nil
}

// The orders of the two phases, as the result of comparing a position with a later one of the list.
const earliestFirst, newestFirst = -1, 1

// indexOfFirst returns -1 if all entries are nil.
func indexOfFirst(entries []*entry, order int) int {
	first := -1
	for i, e := range entries {
		if e != nil && (first < 0 || e.compare(&entries[first].position) == order) {
			first = i
		}
	}
	return first
}

// openOthers puts letters before the log: they stay readable while an object store is unavailable.
func (s *scan) openOthers(ctx context.Context) (sources []source, err error) {
	if s.cursor.began != 0 {
		if s.now, err = s.readClock(ctx); err != nil {
			return nil, err
		}
	}

	if s.plan.deadTimers {
		sources = append(sources, s.openDeadTimers())
	}
	if s.plan.cancelledTimers {
		sources = append(sources, s.openCancelled())
	}
	if s.plan.deadLetters {
		sources = append(sources, s.openLetters(store.ListDeadLetters))
	}
	if s.plan.replays {
		sources = append(sources, s.openLetters(store.ListReplays))
	}
	if !s.plan.readsLog() {
		return sources, nil
	}

	log, err := s.openLog(ctx)
	return append(sources, log), err
}

func (s *scan) readClock(ctx context.Context) (int64, error) {
	now, err := store.Now(ctx, s.db)
	return now.UnixMicro(), err
}

// mayRead ends the page once its time is up. What has been read is still examined, so that no read is in vain.
func (s *scan) mayRead() error {
	if s.examined > 0 && !time.Now().Before(s.deadline) {
		return errPageEnd
	}
	return nil
}

// examine moves the cursor to an entry.
func (s *scan) examine(ctx context.Context, e *entry) error {
	if s.examined == 0 {
		s.deadline = time.Now().Add(s.limits.duration)
	}
	s.examined++
	s.bytes += len(e.message.Metadata) + len(e.message.Payload)
	s.cursor.position = e.position

	if s.selects(e) {
		if err := s.addMatch(ctx, e); err != nil {
			return err
		}
	}
	if s.examined >= s.limits.jobs || s.bytes >= s.limits.bytes {
		return errPageEnd
	}
	return nil
}

// selects applies all filters but the state, and counts the jobs to which they cannot be applied.
func (s *scan) selects(e *entry) bool {
	switch {
	case e.queue == nil:
		return false
	case e.pending != nil && e.pending.CreatedAt.Before(s.query.Since):
		return false
	case e.suspended != nil && e.suspended.PushedAt.Before(s.query.Since):
		return false
	case e.pending == nil && e.id != uuid.Nil && s.wasListedAsDue(e):
		return false
	case !s.query.needsContent():
		return true
	case e.isReadable:
		return s.query.matches(&e.message, s.pattern)
	case e.owner != "" && len(s.query.Tags) == 0 && len(s.query.Contains) == 0:
		return e.owner == s.query.Task
	}

	s.page.Unreadable++
	return false
}

// wasListedAsDue reports whether the first phase of this page has listed a message, or whether it may be a delayed job
// that has become due since the list began. A time in the future says only that the clock was set back.
func (s *scan) wasListedAsDue(e *entry) bool {
	return s.cursor.began < e.at && e.at <= s.now || s.listedDue[e.id]
}
