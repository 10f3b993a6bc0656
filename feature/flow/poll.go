package flow

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"waggle/feature"
	"waggle/feature/flow/store"
	"waggle/feature/lowerbound"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

const (
	// pollEvery is the interval while any flow exists, and idlePoll otherwise.
	pollEvery, idlePoll = 2 * time.Second, 10 * time.Second
	// pollCursors bounds the partitions that one poll visits, and pollFlows the ready flows that it starts.
	pollCursors, pollFlows = 500, 200
	// idleFactor times the duration of work that may be in vain passes before it is repeated.
	idleFactor = 20
)

// Lead finds the endings that no broker has followed, until the context ends. Several brokers may run it at once.
func (s *Service) Lead(ctx context.Context) {
	p := &poller{Service: s}
	feature.NewLoop("flows", idlePoll, s.env.Logger).Run(ctx, p.poll)
}

// poller is the state of Lead. It belongs to one goroutine.
//
// A job that its group has not read costs a poll nothing. One that it has read is found once in the table, and from
// then on looked up among the group's open messages, in memory.
type poller struct {
	*Service
	history pg.History
	// after precedes the next page of cursors, and is zero for the first.
	after store.Cursor
	// visited has the cursors of this cycle, and earlier those of the one before.
	visited, earlier map[store.Cursor]*progress

	ready, blocked readyPoll
	// retryAt is when blocked flows are tried again.
	retryAt time.Time
}

// readyPoll is a position among the flows whose next stage must start.
type readyPoll struct {
	bound lowerbound.Bound
	// unfinished is the time of the first flow that the last poll found ready, which may not have started.
	unfinished *time.Time
}

// progress is what is known of one group's jobs in one partition.
type progress struct {
	// Every running job below next is in open, unless it has been replayed. A new job never lies below it.
	next int64
	open []int64
}

// poll runs one round, and returns the time until the next.
func (p *poller) poll(ctx context.Context) (time.Duration, error) {
	ctx = pg.OneHistory(ctx)
	began := time.Now()
	cursors, err := store.Cursors(ctx, p.env.DB, pollCursors)
	if len(cursors) == 0 {
		return idlePoll, err
	}
	if len(cursors) == pollCursors {
		if cursors, err = store.RunningCursors(ctx, p.env.DB, p.after, pollCursors); err != nil {
			return 0, err
		}
	}
	pause := max(pollEvery, idleFactor*time.Since(began))
	p.childLoop.Wake()

	if history := pg.HistoryOf(ctx); history != p.history || p.visited == nil {
		p.history, p.visited, p.earlier = history, map[store.Cursor]*progress{}, nil
	}
	visitErr := p.visit(ctx, cursors)
	if len(cursors) == pollCursors {
		p.after = cursors[len(cursors)-1]
	} else {
		p.after, p.earlier, p.visited = store.Cursor{}, p.visited, map[store.Cursor]*progress{}
	}

	moreReady, readyErr := p.startReady(ctx, &p.ready)
	moreBlocked, blockedErr := p.retryBlocked(ctx)
	if moreReady || moreBlocked {
		pause = 0
	}
	return pause, errors.Join(visitErr, readyErr, blockedErr)
}

// visit examines the jobs that the groups have passed and no longer have open.
func (p *poller) visit(ctx context.Context, cursors []store.Cursor) error {
	from := make([]int64, len(cursors))
	for i, cursor := range cursors {
		p.visited[cursor] = cmp.Or(p.earlier[cursor], &progress{})
		from[i] = p.visited[cursor].next
	}
	passed, err := store.FindPassed(ctx, p.env.DB, cursors, from)
	if err != nil {
		return err
	}

	var jobs []jobinfo.Place
	for i, cursor := range cursors {
		known, found := p.visited[cursor], &passed[i]
		offsets := slices.Concat(known.open, found.Offsets)
		slices.Sort(offsets)
		for _, offset := range slices.Compact(offsets) {
			jobs = append(jobs, jobinfo.Place{
				Queue: found.Queue, Group: cursor.Group, GroupName: found.GroupName,
				Partition: cursor.Partition, Offset: offset,
			})
		}
		*known = progress{next: max(known.next, found.Next)}
	}

	settled, open, inspectErr := p.splitSettled(ctx, jobs)
	left, err := p.examine(ctx, settled)
	for _, job := range append(open, left...) {
		known := p.visited[store.Cursor{Group: job.Group, Partition: job.Partition}]
		known.open = append(known.open, job.Offset)
	}
	return errors.Join(inspectErr, err)
}

func (p *poller) retryBlocked(ctx context.Context) (more bool, err error) {
	began := time.Now()
	if began.Before(p.retryAt) {
		return false, nil
	}

	more, err = p.startReady(ctx, &p.blocked)
	if !more {
		p.retryAt = began.Add(min(idleFactor*time.Since(began), time.Minute))
	}
	return more, err
}

// startReady starts a batch of the flows whose brokers have failed to. One that fails again moves to the end of the
// order. It reports whether more are likely to start at once.
func (p *poller) startReady(ctx context.Context, at *readyPoll) (more bool, _ error) {
	var flows []*store.Flow
	err := at.bound.Run(ctx, p.env.DB, func(since time.Time) (now time.Time, rows int, err error) {
		if at.unfinished != nil {
			since = lowerbound.Earlier(since, *at.unfinished)
		}
		flows, now, err = store.Ready(ctx, p.env.DB, at == &p.blocked, since, pollFlows+1)
		return now, len(flows), err
	})
	if err != nil {
		return false, err
	}

	at.unfinished = nil
	if len(flows) == 0 {
		return false, nil
	}
	at.unfinished = flows[0].ReadyAt

	count := min(batchSize(flows), pollFlows)
	failed, err := p.start(ctx, flows[:count])
	return count < len(flows) && failed < count, err
}
