package tiering

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"waggle/feature/tiering/store"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

const (
	// moveTime is how long a run starts new work.
	moveTime = 5 * time.Second
	// maxRetryDelay bounds the pause of a queue that keeps failing.
	maxRetryDelay = 30 * time.Second
	// indexRequestEvery paces the requests for a missing index.
	indexRequestEvery = time.Minute
)

// Mover is the leader job tier, for one leadership term and one history of the database. Queues take turns, with one
// object each.
type Mover struct {
	*Service
	fenced      *pg.Fenced
	wakeIndexes func()

	indexRequested time.Time
	uploadFailed   bool
	// discovered is the time before which all segments have been noted, or will be by a walk.
	discovered time.Time
	prunedAt   time.Time
	prunedTo   int64
	tasks      map[int64]*task
}

// task is what a Mover keeps about a queue, until the queue's rules change.
type task struct {
	rules  rules
	served time.Time

	walkedAt time.Time
	walkFrom string

	// returnedTo is the last object of the current pass of the way back, and damage the latest loss in that pass.
	returnedTo int64
	damage     error

	failure    error
	retryDelay time.Duration
	retryAt    time.Time
}

// Mover returns the job tier. It calls wakeIndexes after it has made the job indexes due.
func (s *Service) Mover(fenced *pg.Fenced, wakeIndexes func()) *Mover {
	return &Mover{Service: s, fenced: fenced, wakeIndexes: wakeIndexes}
}

// Run moves bodies for a few seconds, and returns their number. After a busy run, the next one is due at once.
func (m *Mover) Run(ctx context.Context) (moved int64, more bool, err error) {
	ctx = pg.OneHistory(ctx)
	deadline := time.Now().Add(moveTime)
	for {
		result, err := m.round(ctx, deadline)
		moved += result.moved
		if err != nil || !result.more || time.Now().After(deadline) {
			return moved, false, err
		}
	}
}

// outcome says how many bodies have moved, and whether to go on at once.
type outcome struct {
	moved int64
	more  bool
}

// round gives each queue a turn. One that fails holds up no other.
func (m *Mover) round(ctx context.Context, deadline time.Time) (total outcome, err error) {
	state, err := m.begin(ctx)
	if err != nil || state == nil {
		return total, err
	}
	if !state.HasIndex {
		return total, m.requestIndex(ctx)
	}
	queues, more, err := m.discover(ctx)
	if err != nil {
		return total, err
	}
	total.more = more

	var failure error
	slices.SortStableFunc(queues, func(a, b queue) int { return m.tasks[a.ID].served.Compare(m.tasks[b.ID].served) })
	for _, q := range queues {
		t := m.tasks[q.ID]
		if time.Now().Before(t.retryAt) {
			continue
		}

		result, err := m.serve(ctx, state, q, t)
		total.moved += result.moved
		total.more = total.more || result.more
		if _, isFenced := errors.AsType[*pg.FencedError](err); isFenced {
			return total, err
		}
		t.record(q, result, err)
		if err != nil {
			failure = t.failure
		}
		if time.Now().After(deadline) {
			break
		}
	}
	return total, errors.Join(failure, m.publishFailure(ctx, state))
}

func (m *Mover) serve(ctx context.Context, state *store.State, q queue, t *task) (outcome, error) {
	switch {
	case q.invalid != nil:
		return outcome{}, fmt.Errorf("decode its options: %w", q.invalid)
	case !q.isTiered():
		return m.returnNext(ctx, q.ID, t)
	case q.Format < objectref.Format:
		return outcome{}, fmt.Errorf("it has record format %d; set storage=%s again", q.Format, q.Storage)
	case q.lag() == 0:
		return outcome{}, nil
	}

	result, err := m.tier(ctx, state, q)
	if err != nil && ctx.Err() == nil {
		m.uploadFailures.Inc()
	}
	return result, err
}

// record notes the end of a queue's turn.
func (t *task) record(q queue, result outcome, err error) {
	t.served = time.Now()
	switch {
	case err != nil:
		t.failure = fmt.Errorf("WG0971 cannot move the bodies of queue %q: %w", q.Name, err)
		t.retryDelay = min(max(2*t.retryDelay, time.Second), maxRetryDelay)
		t.retryAt = t.served.Add(t.retryDelay)
	case t.damage == nil && (result.moved > 0 || !result.more):
		t.failure = nil
		t.retryDelay = 0
	}
}

// publishFailure stores one of the current failures for Status.
func (m *Mover) publishFailure(ctx context.Context, state *store.State) error {
	text := ""
	for _, t := range m.tasks {
		text = max(text, problemText(t.failure))
	}
	if text == state.MoveError {
		return nil
	}
	return store.NoteMoveError(ctx, m.fenced, text)
}

func (m *Mover) requestIndex(ctx context.Context) error {
	if time.Since(m.indexRequested) < indexRequestEvery {
		return nil
	}
	if err := store.RequestIndex(ctx, m.fenced); err != nil {
		return fmt.Errorf("request the index segment_object: %w", err)
	}

	m.indexRequested = time.Now()
	m.wakeIndexes()
	return nil
}
