package timer

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/fault"
	"waggle/feature/relay"
	"waggle/feature/timer/store"
	"waggle/internal/domain/switches"
	"waggle/internal/domain/taskinfo"
)

const (
	fireTimers  = 1000
	fireBytes   = 8 << 20
	maxAttempts = 5
	// lockedRetry is the delay after a batch in which every timer was locked.
	lockedRetry = 20 * time.Millisecond
	// maxKeyRetry is the longest delay between the attempts of a timer whose key the leader lacks.
	maxKeyRetry = time.Minute
)

type row = relay.Row[*Timer]

func timersOf(rows []row) []*Timer {
	timers := make([]*Timer, len(rows))
	for i := range rows {
		timers[i] = rows[i].Source
	}
	return timers
}

// Run fires timers until the context ends. It is safe to run on several brokers at once.
func (s *Service) Run(ctx context.Context) {
	var p poller
	s.Loop.Run(ctx, func(ctx context.Context) (time.Duration, error) { return s.step(ctx, &p) })
}

// Firing reports whether firing is switched on.
func (s *Service) Firing() bool {
	return !s.env.Switches.Current().Has(switches.TimerFiringDisabled)
}

func (s *Service) step(ctx context.Context, p *poller) (time.Duration, error) {
	if !s.Firing() {
		return pollEvery, nil
	}
	full, err := s.full.current(ctx, s.env.DB)
	if err != nil {
		return 0, err
	}
	due, err := p.next(ctx, s.env.DB, full)
	if err != nil {
		return 0, err
	}

	// Counted from the response, so that the next poll does not come before its timer is due.
	next := time.Now().Add(min(due.Wait, pollEvery))
	if len(due.Timers) == 0 && due.Wait > 0 {
		return time.Until(next), nil
	}

	removed, err := s.fire(ctx, due.Timers, time.Until(due.Now))
	switch {
	case removed == 0:
		return lockedRetry, err
	case removed < len(due.Timers):
		return 0, err
	}

	p.fired(due)
	return time.Until(next), err
}

// fire fires a batch, and returns how many of its timers are gone. skew is how far the database's clock is ahead.
func (s *Service) fire(ctx context.Context, due []*Timer, skew time.Duration) (removed int, err error) {
	rows, failed := s.decode(due)
	var orphans []*Timer
	mover := relay.Mover[*Timer]{
		Broker:   s.env.Broker,
		Take:     take,
		Full:     s.full.hold,
		Failed:   func(rows []row, cause fault.Cause) { failed[cause] = append(failed[cause], timersOf(rows)...) },
		Orphaned: func(r row) { orphans = append(orphans, r.Source) },
		Moved: func(rows []row) {
			removed += len(rows)
			s.countFired(rows, time.Now().Add(skew))
		},
	}
	for round, rows := range inRounds(rows) {
		mover.KeepDuplicates = !firesPushes(round)
		mover.RecordPlaces = firesPushes(round) || slices.ContainsFunc(rows, isOfTask)
		if err = mover.Move(ctx, s.full.hold(nil, rows)); err != nil {
			break
		}
	}
	if len(orphans) > 0 && err == nil {
		var dropped int
		dropped, err = s.drop(ctx, orphans)
		removed += dropped
	}
	for cause, timers := range failed {
		err = errors.Join(err, s.fail(ctx, timers, cause))
	}
	return removed, err
}

func take(batch *pgx.Batch, rows []row) func() ([]int, error) {
	var taken []int
	store.QueueTake(batch, timersOf(rows), &taken)
	return func() ([]int, error) { return taken, nil }
}

// firesPushes reports whether a round of inRounds holds delayed pushes.
func firesPushes(round int) bool { return round%2 == 1 }

// TickPrefix begins the keys of the timers that schedules create.
const TickPrefix = "schedule:"

// isOfTask reports whether the row is a job that a list shows by its ID, and that a schedule may ask for.
func isOfTask(r row) bool { return taskinfo.TaskOf(r.Message.Metadata.Headers()) != "" }

// inRounds separates explicit timers from delayed pushes, because an append deduplicates all its messages or none.
// Firing the rounds in turn keeps the order of each partition. There are at most two unless a partition
// has both kinds.
func inRounds(rows []row) [][]row {
	type target struct {
		tenant           uuid.UUID
		queue, partition string
	}

	var rounds [][]row
	latest := map[target]int{}
	for i := range rows {
		message := &rows[i].Message
		to := target{message.Tenant, message.Queue, message.Partition}
		if firesPushes(latest[to]) != isPush(rows[i].Source.Key, &message.PushItem) {
			latest[to]++
		}

		round := latest[to]
		for len(rounds) <= round {
			rounds = append(rounds, nil)
		}
		rounds[round] = append(rounds[round], rows[i])
	}
	return rounds
}

func (s *Service) decode(due []*Timer) (rows []row, failed map[fault.Cause][]*Timer) {
	rows, failed = make([]row, 0, len(due)), map[fault.Cause][]*Timer{}
	for _, t := range due {
		queue := heldQueue(t)
		item, err := s.Unpack(t)
		if err == nil && queue == 0 { // held messages are not compressed, and have their own size limit
			item.Payload, err = Payload(item.Payload, t.Zstd)
		}
		if err != nil {
			cause := fault.Cause{Reason: fault.Internal, Detail: err.Error()}
			if errors.As(err, new(missingKeyError)) {
				cause.Reason = fault.Encryption
			}
			failed[cause] = append(failed[cause], t)
			continue
		}
		rows = append(rows, row{Source: t, Message: broker.Accepted{
			PushItem: item, Tenant: t.Tenant, ID: t.MessageID, ProducerSub: string(t.ProducerSub), QueueID: queue,
		}})
	}
	return rows, failed
}

func (s *Service) countFired(rows []row, now time.Time) {
	s.events.WithLabelValues("fired").Add(float64(len(rows)))
	for i := range rows {
		t := rows[i].Source
		s.lateness.Observe(min(now.Sub(t.DeliverAt), now.Sub(t.CreatedAt)).Seconds())
	}
}

// failureOf decides how timers are retried. Only a failure that a retry cannot fix uses up an attempt.
func failureOf(cause fault.Cause) store.Failure {
	failure := store.Failure{Message: cause.Error(), MaxAttempts: maxAttempts}
	switch cause.Reason {
	case fault.Contention, fault.DatabaseError:
	case fault.Encryption: // a key is being rolled out, and a later leader will have it
		failure.MaxDelay = maxKeyRetry
	default:
		failure.Attempts = 1
	}
	return failure
}

// fail postpones the timers, or marks them as dead.
func (s *Service) fail(ctx context.Context, timers []*Timer, cause fault.Cause) error {
	failure := failureOf(cause)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second) // the batch may have used up its time
	defer cancel()
	if err := store.Fail(ctx, s.env.DB, timers, failure); err != nil {
		return err
	}

	dead := 0
	for _, t := range timers {
		if t.Attempts+failure.Attempts >= maxAttempts {
			dead++
		}
	}
	s.events.WithLabelValues("failed").Add(float64(len(timers)))
	s.events.WithLabelValues("dead").Add(float64(dead))
	s.env.Logger.Warn("timers could not be fired", zap.String("code", "WG0802"), zap.Int("timers", len(timers)),
		zap.Int("dead", dead), zap.String("first_queue", timers[0].Queue), zap.Error(cause))
	return nil
}
