package joblist

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/feature/job"
	"waggle/feature/joblist/store"
	"waggle/feature/timer"
	"waggle/pg"
)

// This file has the sources that read a table page by page: timers, suspended jobs, dead letters and replays.

// maxPageRows bounds a page. The first has as many rows as the request wants, and each further one twice as many.
const maxPageRows = 2000

// pagedSource yields the rows of a table as entries.
type pagedSource[Row any] struct {
	scan *scan
	// read returns the rows after a position, and none only at the end.
	read    func(ctx context.Context, after position, limit int) ([]Row, error)
	entryOf func(*Row) entry

	rows  []Row
	limit int
	// last is the entry that was yielded last. At first it has only the position of the cursor.
	last entry
}

func (p *pagedSource[Row]) next(ctx context.Context) (_ *entry, err error) {
	if len(p.rows) == 0 {
		if err := p.scan.mayRead(); err != nil {
			return nil, err
		}
		p.limit = min(max(2*p.limit, p.scan.query.Limit), maxPageRows)
		p.rows, err = p.read(ctx, p.last.position, p.limit)
		if len(p.rows) == 0 {
			return nil, err
		}
	}

	p.last = p.entryOf(&p.rows[0])
	p.rows = p.rows[1:]
	return &p.last, nil
}

// openDelayed sorts the app's timers if they are few. Otherwise it follows the index of the tenant's.
func (s *scan) openDelayed(ctx context.Context) (source, error) {
	count, err := store.CountTimers(ctx, s.db, s.tenant, s.queueNames(), s.limits.fewTimers+1)
	if err != nil {
		return nil, err
	}

	after := s.cursor.position
	if after.offset != 0 { // the timers of one time precede its suspended jobs
		after.timer = uuid.Max
	}
	if count > s.limits.fewTimers {
		return s.openTimers(store.ManyByDueTime, after), nil
	}
	return s.openTimers(store.FewByDueTime, after), nil
}

func (s *scan) openDeadTimers() source {
	after := s.cursor.position
	if after.partition != 0 { // the timers of one time follow its messages
		after.timer = uuid.Max
	}
	return s.openTimers(store.DeadByAge, after)
}

func (s *scan) openTimers(order store.TimerOrder, after position) source {
	read := func(ctx context.Context, after position, limit int) ([]store.Timer, error) {
		return store.ListTimers(ctx, s.db, store.TimerPage{
			Tenant: s.tenant, Queues: s.queueNames(), Order: order,
			At: after.time(), MessageID: after.timer, Limit: limit,
		})
	}
	return &pagedSource[store.Timer]{scan: s, read: read, entryOf: s.entryOfTimer, last: entry{position: after}}
}

func (s *scan) queueNames() []string {
	names := make([]string, len(s.queues))
	for i, queue := range s.queues {
		names[i] = queue.Name
	}
	return names
}

func (s *scan) entryOfTimer(row *store.Timer) entry {
	e := entry{position: position{at: row.At.UnixMicro(), timer: row.MessageID}, id: row.MessageID, pending: row}
	i := slices.IndexFunc(s.queues, func(queue *store.Queue) bool { return queue.Name == row.Queue })
	if i < 0 {
		return e
	}

	message, err := s.jobs.MessageOfTimer(&timer.Timer{
		ID: timer.ID{Tenant: s.tenant, Queue: row.Queue}, Content: row.Content, Zstd: row.Zstd, Sealed: row.Sealed,
	})
	e.queue, e.message, e.isReadable = s.queues[i], message, err == nil
	return e
}

func (s *scan) openSuspended() source {
	read := func(ctx context.Context, after position, limit int) ([]store.Suspended, error) {
		return store.ListSuspended(ctx, s.db, store.SuspendedPage{
			Queues: s.queueIDs(), Task: s.query.Task, WakesAt: after.time(), ID: after.offset, Limit: limit,
		})
	}
	start := entry{position: s.cursor.position}
	return &pagedSource[store.Suspended]{scan: s, read: read, entryOf: s.entryOfSuspended, last: start}
}

func (s *scan) entryOfSuspended(row *store.Suspended) entry {
	e := s.entryOfLetter(&row.Letter)
	e.position = position{at: row.WakesAt.UnixMicro(), offset: row.ID}
	e.owner, e.suspended = row.Task, row
	return e
}

func (s *scan) queueIDs() []int64 {
	ids := make([]int64, len(s.queues))
	for i, queue := range s.queues {
		ids[i] = queue.ID
	}
	return ids
}

// letterReader is store.ListDeadLetters or store.ListReplays.
type letterReader func(context.Context, *pg.DB, store.LetterPage) ([]store.Letter, error)

func (s *scan) openLetters(list letterReader) source {
	var failedSince time.Time
	if s.plan.sinceFailure {
		failedSince = s.query.Since
	}

	read := func(ctx context.Context, after position, limit int) ([]store.Letter, error) {
		return list(ctx, s.db, store.LetterPage{
			Queues: s.queueIDs(), PushedAt: after.time(), Partition: after.partition, Offset: after.offset,
			FailedSince: failedSince, Task: s.query.Task, Limit: limit,
		})
	}
	start := entry{position: s.cursor.position}
	return &pagedSource[store.Letter]{scan: s, read: read, entryOf: s.entryOfLetter, last: start}
}

func (s *scan) entryOfLetter(row *store.Letter) entry {
	at := position{at: row.PushedAt.UnixMicro(), partition: row.Partition, offset: row.Offset}
	if row.Content == nil {
		return entry{position: at}
	}

	queue := s.queues[slices.IndexFunc(s.queues, func(queue *store.Queue) bool { return queue.ID == row.Queue })]
	place := placeIn(queue, row.Partition, row.Offset)
	message, err := job.MessageOfLetter(s.jobs.Env().Keys, place, row.Content, row.Sealed)
	return entry{position: at, queue: queue, id: row.MessageID, message: message, isReadable: err == nil}
}
