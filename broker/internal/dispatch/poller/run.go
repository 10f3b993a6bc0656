package poller

import (
	"context"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/pollscope"
	"waggle/broker/internal/safepoint"
	"waggle/pg"
)

// writtenPerCall bounds the partitions of one call of Target.Appended, so that it holds its lock only briefly.
const writtenPerCall = 10_000

// runner has the state that only the polling goroutine uses.
type runner struct {
	*Poller
	safePoints *safepoint.Reader
	selector   *pollscope.Selector
}

// Run polls until ctx ends.
func (p *Poller) Run(ctx context.Context) {
	r := runner{
		Poller:     p,
		safePoints: safepoint.NewReader(p.db, p.timing.SafePointInterval, p.timing.LateWriterAge),
		selector:   &pollscope.Selector{DB: p.db, Sweep: p.timing.PollSweep},
	}
	timer := time.NewTimer(p.timing.IdlePollInterval)
	defer timer.Stop()
	defer r.cancelRequest()

	for {
		select {
		case <-ctx.Done():
			return
		case <-p.signal:
		case <-timer.C:
		}

		wait := r.untilDue()
		if wait <= 0 {
			r.pollOnce(ctx)
			wait = r.untilDue()
		}
		timer.Reset(max(wait, p.timing.MinPollGap))
	}
}

func (r runner) cancelRequest() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.requested != nil {
		close(r.requested.done)
		r.requested = nil
	}
}

func (r runner) untilDue() time.Duration {
	hasWaiters := r.target.HasWaiters()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.schedule.untilNext(demand{isRequested: r.requested != nil, hasWaiters: hasWaiters}, r.timing, time.Now())
}

func (r runner) pollOnce(running context.Context) {
	ctx, cancel := context.WithTimeout(running, r.timing.PollTimeout)
	defer cancel()

	current := r.start()
	err := r.db.Reloading(ctx, func(ctx context.Context) error { return r.scan(ctx, current) })
	if err == nil {
		err = r.target.Complete(ctx, current.Scope)
	}
	wasFailing := r.end(current, err)

	switch {
	case err == nil && wasFailing:
		r.log.Info("polling the database for messages works again")
	case err != nil && running.Err() == nil:
		if !wasFailing {
			r.log.Warn("could not poll the database for messages; long polls keep waiting",
				zap.String("code", "WG0415"), zap.Error(err))
		}
		r.selector.Reset()
		r.target.Failed(err, current.began)
	}
	close(current.done)
	r.polls.Inc()
}

// start takes the requested poll. It is full if that is due, or would read no more.
func (r runner) start() *poll {
	hasWaiters := r.target.HasWaiters()
	r.mu.Lock()
	defer r.mu.Unlock()

	current := r.nextPoll()
	current.began = time.Now()
	r.running, r.requested = current, nil

	untilFull := r.schedule.untilFull(demand{isRequested: true, hasWaiters: hasWaiters}, r.timing, current.began)
	if current.IsFull || untilFull <= 0 || len(current.Reads) >= r.watches {
		current.IsFull = true
		r.schedule.isHinted = false
		r.schedule.lastFull = current.began
	}
	return current
}

func (r runner) end(current *poll, err error) (wasFailing bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = nil
	wasFailing = r.schedule.isFailing
	r.schedule.isFailing = err != nil
	if err != nil {
		return wasFailing
	}

	if current.IsFull {
		r.polledAt = current.began
	}
	for w := range current.Reads {
		w.polledAt = current.began
	}
	return wasFailing
}

// scan reads what has happened since the safe point, and advances that.
func (r runner) scan(ctx context.Context, current *poll) error {
	r.mu.Lock()
	hasNothingToRead := current.IsFull && r.watches == 0
	r.mu.Unlock()
	if hasNothingToRead {
		return nil
	}

	// The next safe point is read before the groups are selected, and outside the snapshot of the scan. A group that
	// is watched later reads its partitions after that, and an earlier one is selected.
	next, late, err := r.readNextSafePoint(ctx)
	if err != nil {
		return err
	}
	since := r.Status().SafePoint
	if since.IsZero() {
		return nil // nothing is watched any more
	}
	if current.IsFull || !next.Since.IsZero() { // the safe point moves for all groups at once
		if err := r.makeFull(ctx, current, since); err != nil {
			return err
		}
	}

	found, err := r.readGroups(ctx, current.Scope, since)
	if err != nil {
		return err
	}

	r.mu.Lock()
	if !next.Since.IsZero() && r.safePoint.Equal(since) {
		r.safePoint = next.Since
	}
	hasLateWriterEnded := r.lateWriters.Update(late, next.Late)
	r.mu.Unlock()

	isClockSetBack := current.IsFull && r.safePoints.TakeSetBack()
	return r.target.Checked(ctx, current.Scope, found, isClockSetBack || hasLateWriterEnded)
}

// readNextSafePoint returns the zero value if the safe point is recent. late has the writers known before the read.
func (r runner) readNextSafePoint(ctx context.Context) (next pg.PollPoint, late []string, err error) {
	if err := r.Begin(ctx); err != nil {
		return next, nil, err
	}

	r.mu.Lock()
	late = slices.Clone(r.lateWriters)
	r.mu.Unlock()
	if len(late) > 0 {
		r.safePoints.Expire()
	}

	next, err = r.safePoints.Read(ctx)
	return next, late, err
}

// makeFull adds the groups that may have changed since the safe point.
func (r runner) makeFull(ctx context.Context, current *poll, since time.Time) error {
	r.mu.Lock()
	current.IsFull = true
	r.schedule.lastFull = current.began
	queues := slices.Collect(maps.Keys(r.queues))
	r.mu.Unlock()

	changes, err := r.selector.Select(ctx, queues, since)
	if err != nil {
		return err
	}
	selected := r.target.Select(changes)

	r.mu.Lock()
	defer r.mu.Unlock()
	for _, w := range selected {
		current.Reads[w] = true
	}
	return nil
}

// readGroups also passes the appends to the target.
func (r runner) readGroups(ctx context.Context, scope Scope, since time.Time) (*pg.Look, error) {
	var queues, groups []int64
	for w := range scope.Reads {
		queues = append(queues, w.Queue)
		groups = append(groups, w.Group)
	}
	found, err := r.db.Recheck(ctx, queues, groups, since)
	if err != nil {
		return nil, err
	}

	if len(found.Written) > writtenPerCall {
		r.safePoints.Expire() // so that the next polls do not read all of it again
	}
	for written := range slices.Chunk(found.Written, writtenPerCall) {
		if err := r.target.Appended(ctx, written); err != nil {
			return nil, err
		}
	}
	return found, nil
}
