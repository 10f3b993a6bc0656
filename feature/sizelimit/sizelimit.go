// Package sizelimit enforces the queue options maxBytes and whenFull, and exports the sizes of queues.
//
// The leader counts what has changed in limited queues, ahead of the statistics job and whatever its interval is. It
// marks a queue that rejects in its options, which raises its version. Every append checks that version, so brokers
// need neither the mesh nor a poll (broker/internal/commit). A queue that drops loses its oldest segments through the
// statement of retention.
//
// All writes are fenced, and name the version of the queue that they were decided for. Without a leader, queues keep
// their state.
package sizelimit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"waggle/feature"
	"waggle/feature/sizelimit/sighting"
	"waggle/feature/sizelimit/store"
	"waggle/pg"
)

const (
	// idleEvery is the time between two steps while no queue has a limit, and limitedEvery otherwise.
	idleEvery, limitedEvery = 5 * time.Second, 2 * time.Second
	// phaseTime ends counting, marking or dropping, so that none delays the others for long.
	phaseTime = 2 * time.Second
	// The partitions or queues of one transaction.
	countBatch, markBatch, dropBatch = 100, 256, 16
	// walkPerStep is how many partitions a step examines on average while append times lie in the future.
	walkPerStep = 1000
	// touchedMargin is how far a step reads behind the first row of touched that the last one saw. A row that commits
	// even later is counted by the statistics job.
	touchedMargin = 1000
)

// Service is one broker's part in the size limits.
type Service struct {
	env     feature.Env
	dropped prometheus.Counter
	// fullLog and dropLog pace the warnings, because a queue at its limit reaches it again and again.
	fullLog, dropLog *rate.Limiter
	// walkPause counts down the steps that skip that walk.
	walkPause atomic.Int64
	// touchedFrom keeps steps from reading the dead rows of touched that a held snapshot keeps.
	touchedFrom atomic.Int64
	// afterQueue precedes the page of unchanged queues that the next step examines.
	afterQueue atomic.Int64
	// lastDue has the queues that had work in the last step. It is nil before the first, which examines all.
	lastDue atomic.Pointer[[]int64]
	// tallies has the unfinished counts of suspended jobs by queue.
	tallies atomic.Pointer[map[int64]tally]
}

// New registers the metrics. Call Run on the leader.
func New(env feature.Env) *Service {
	const logBurst = 5
	s := &Service{env: env}
	s.fullLog = rate.NewLimiter(rate.Every(time.Minute), logBurst)
	s.dropLog = rate.NewLimiter(rate.Every(time.Minute), logBurst)
	s.dropped = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "waggle_queue_dropped_messages_total",
		Help: "Unconsumed messages that this broker has removed as the leader, for whenFull=dropOldest.",
	})
	env.Registerer.MustRegister(&collector{env: env}, s.dropped)
	return s
}

// Run enforces the limits until the context ends.
func (s *Service) Run(ctx context.Context, fenced *pg.Fenced) {
	s.touchedFrom.Store(0) // a restore takes IDs back
	s.lastDue.Store(nil)
	s.tallies.Store(nil)
	feature.NewLoop("size limits", idleEvery, s.env.Logger).Run(ctx, func(ctx context.Context) (time.Duration, error) {
		return s.Step(ctx, fenced)
	})
}

// Step enforces the limits once, and returns the time until the next step. A queue that fails holds up no other.
func (s *Service) Step(ctx context.Context, fenced *pg.Fenced) (time.Duration, error) {
	walk := s.walkPause.Add(-1) < 0
	touchedFrom := s.touchedFrom.Load()
	outdated, anyLimited, err := store.Outdated(ctx, s.env.DB, walk, touchedFrom, s.afterQueue.Load())
	if !anyLimited {
		return idleEvery, err
	}
	s.touchedFrom.Store(max(touchedFrom, outdated.FirstTouched-touchedMargin))

	uncounted, countErr := count(ctx, fenced, outdated.Partitions)
	resized, suspendedErr := s.countSuspended(ctx, fenced, outdated.Suspending)
	countErr = errors.Join(countErr, suspendedErr)
	outdated.Queues = append(outdated.Queues, resized...)

	mark, drop, err := s.due(ctx, outdated)
	if err != nil {
		return 0, fmt.Errorf("read sizes: %w", err)
	}
	markErr := s.mark(ctx, fenced, mark)

	if outdated.ClockStepped {
		if err := sighting.Record(ctx, s.env.DB, fenced); err != nil { // the wrong messages would be dropped
			return 0, errors.Join(countErr, markErr, fmt.Errorf("record segments with future append times: %w", err))
		}
		s.walkPause.Store(int64(outdated.Walked / walkPerStep))
	}
	undropped, dropErr := s.drop(ctx, fenced, drop)

	err = errors.Join(countErr, markErr, dropErr)
	if uncounted || undropped {
		return 0, err
	}
	return limitedEvery, err
}

// due is store.Due for the queues that may have work, so that a step costs nothing for each idle one.
func (s *Service) due(ctx context.Context, changes store.Changes) (mark, drop []store.Queue, err error) {
	var among []int64
	if last := s.lastDue.Swap(nil); last != nil {
		among = changes.Queues
		among = append(among, *last...)
	}
	mark, drop, err = store.Due(ctx, s.env.DB, among)
	if err != nil {
		return nil, nil, err
	}

	var ids []int64
	for _, q := range slices.Concat(mark, drop) {
		ids = append(ids, q.ID)
	}
	s.lastDue.Store(&ids)
	s.afterQueue.Store(changes.LastQueue)
	return mark, drop, nil
}

// inBatches works through the items until the deadline, and reports whether some are left. do returns the items that
// need another turn. A batch that meets a lock is halved, and a single locked item waits for the next step.
func inBatches[T any](items []T, size int, deadline time.Time, do func([]T) ([]T, error)) (more bool, err error) {
	batches := slices.Collect(slices.Chunk(items, size))
	for len(batches) > 0 {
		batch := batches[0]
		batches = batches[1:]

		again, failure := do(batch)
		switch {
		case pg.LockTimedOut(failure):
			if half := len(batch) / 2; half > 0 {
				batches = append(batches, batch[:half], batch[half:])
			}
		case failure != nil:
			err = failure
		case len(again) > 0:
			batches = append(batches, again)
		}
		if time.Now().After(deadline) {
			break
		}
	}
	return len(batches) > 0, err
}

func count(ctx context.Context, fenced *pg.Fenced, partitions []int64) (more bool, err error) {
	statistics := fenced.Statistics()
	return inBatches(partitions, countBatch, time.Now().Add(phaseTime), func(batch []int64) ([]int64, error) {
		more, err := statistics.Count(ctx, batch)
		if more {
			return batch, err
		}
		return nil, err
	})
}

func (s *Service) mark(ctx context.Context, fenced *pg.Fenced, queues []store.Queue) error {
	_, err := inBatches(queues, markBatch, time.Now().Add(phaseTime), func(batch []store.Queue) ([]store.Queue, error) {
		if err := store.Mark(ctx, fenced, batch); err != nil {
			return nil, fmt.Errorf("mark full queues: %w", err)
		}
		for _, q := range batch {
			if q.OverLimit() && s.fullLog.Allow() {
				s.logger(q).Warn("queue is full", zap.String("code", "WG0806"))
			}
		}
		return nil, nil
	})
	return err
}

func (s *Service) drop(ctx context.Context, fenced *pg.Fenced, queues []store.Queue) (more bool, err error) {
	deadline := time.Now().Add(phaseTime)
	return inBatches(queues, 1, deadline, func(one []store.Queue) ([]store.Queue, error) {
		progress, err := s.dropOldest(ctx, fenced, one[0])
		if err != nil {
			return nil, fmt.Errorf("drop the oldest messages of queue %q: %w", one[0].Name, err)
		}
		if progress {
			return one, nil
		}
		return nil, nil
	})
}

// dropOldest gives a queue one turn, and reports whether it has lost any message.
func (s *Service) dropOldest(ctx context.Context, fenced *pg.Fenced, q store.Queue) (progress bool, err error) {
	prefixes, err := store.Oldest(ctx, s.env.DB, q)
	if err != nil {
		return false, err
	}

	var total pg.Removal
	remove := func(batch []pg.LogPrefix) ([]pg.LogPrefix, error) {
		removed, left, err := fenced.DropPrefixes(ctx, q.Queue, batch)
		total.Completed += removed.Completed
		total.Evicted += removed.Evicted
		total.Steps += removed.Steps
		return left, err
	}
	_, err = inBatches(prefixes, dropBatch, time.Now().Add(phaseTime), remove)
	if total.Completed+total.Evicted == 0 {
		return false, err
	}

	s.env.Broker.NoteRemoved(q.ID, 0, total.Completed, total.Evicted, total.Steps)
	s.dropped.Add(float64(total.Evicted))
	if total.Evicted > 0 && s.dropLog.Allow() {
		s.logger(q).Warn("unconsumed messages dropped", zap.String("code", "WG0807"),
			zap.Int64("messages", total.Evicted))
	}
	return true, err
}

func (s *Service) logger(q store.Queue) *zap.Logger {
	return s.env.Logger.With(zap.Stringer("tenant", q.Tenant), zap.String("queue", q.Name),
		zap.Int64("stored_bytes", q.Stored), zap.Int64("max_bytes", q.Policy.MaxBytes))
}
