package step

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/feature/lowerbound"
	"waggle/feature/step/store"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

const (
	// The leader polls once in idlePoll, or in busyPoll for busyFor after it has found work. Deadlines and the
	// announcements of short waits bring a poll forward, to shortestPoll after the last at most.
	idlePoll, busyPoll, busyFor, shortestPoll = 5 * time.Second, time.Second, time.Minute, 20 * time.Millisecond
	// pollRows bounds the signals, and the flows, of one poll.
	pollRows = 2000
	// hintGrace is how long a signal or a flow is left to the broker that has heard of it.
	hintGrace = time.Second
)

// Lead wakes jobs at their deadlines, and finds the signals and flows that no broker has followed, until the context
// ends. It needs Run. Several brokers may run it at once.
func (s *Service) Lead(ctx context.Context) {
	p := &poller{Service: s}
	s.Loop.Run(ctx, p.poll)
}

// poller is the state of Lead. It belongs to one goroutine.
type poller struct {
	*Service
	bound lowerbound.Bound
	// unfinished is the time of the first work that the last poll found, which may still be there.
	unfinished *time.Time
	busyUntil  time.Time
}

// poll runs one round, and returns the time until the next.
func (p *poller) poll(ctx context.Context) (time.Duration, error) {
	if !p.env.DB.HasStep(migration.Steps) {
		return idlePoll, nil
	}

	ctx = pg.OneHistory(ctx)
	now, found, err := p.find(ctx)
	if err != nil {
		return 0, err
	}
	polledAt := time.Now()
	if len(found) > 0 {
		p.busyUntil = polledAt.Add(busyFor)
	}

	next := idlePoll
	if polledAt.Before(p.busyUntil) {
		next = busyPoll
	}
	for _, work := range found {
		age := now.Sub(work.At)
		switch {
		case work.Kind == store.NextDeadline && age < 0:
			next = min(next, -age)
		case work.Kind == store.NextDeadline:
			p.deadlineLanes.add(work.Queue, work.Name, work)
		case age.Abs() < hintGrace:
		case work.Kind == store.PendingSignal:
			p.signalLanes.add(store.App{Tenant: work.Tenant, Name: work.App}, work.Name, signalProgress{})
		default:
			p.flowLanes.add(work.Tenant, work.Name, struct{}{})
		}
	}
	return max(next-time.Since(polledAt), shortestPoll), nil
}

func (p *poller) find(ctx context.Context) (now time.Time, found []store.Work, _ error) {
	err := p.bound.Run(ctx, p.env.DB, func(since time.Time) (_ time.Time, rows int, err error) {
		if p.unfinished != nil {
			since = lowerbound.Earlier(since, *p.unfinished)
		}
		now, found, err = store.Poll(ctx, p.env.DB, since, pollRows, idlePoll)
		return now, len(found), err
	})
	if err != nil {
		return now, nil, err
	}

	p.unfinished = nil
	for i := range found {
		if p.unfinished == nil || found[i].At.Before(*p.unfinished) {
			p.unfinished = &found[i].At
		}
	}
	return now, found, nil
}

// wakeDue wakes a batch of one queue's jobs, from its next deadline on. The poll then finds the deadline after those.
func (s *Service) wakeDue(ctx context.Context, queue int64, work map[string]store.Work) (map[string]store.Work, error) {
	for _, due := range work { // there is one
		var jobs []uuid.UUID
		err := s.wake(ctx, waking{
			tenant: due.Tenant, queues: []string{due.Name},
			find:  func(batch *pgx.Batch) { store.FindDue(batch, queue, due.At, wakeJobs, &jobs) },
			found: func(*pg.BundleTx) map[int64][]uuid.UUID { return map[int64][]uuid.UUID{queue: jobs} },
		})
		if err != nil {
			return nil, err
		}
	}

	s.Loop.Wake()
	return nil, nil
}
