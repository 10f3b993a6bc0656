package cron

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/feature/cron/store"
	"waggle/feature/timer"
	"waggle/pg"
)

const (
	maxCatchUp = 1000
	// catchUp applies from a lateness of missedAfter, which outlasts the replacement of a frozen leader. For a
	// tick that was due before this broker started, it applies from missedAtStart.
	missedAfter, missedAtStart = 30 * time.Second, 3 * time.Second
	lockedRetry                = 50 * time.Millisecond
)

// catchUpTicks holds how many of the newest missed ticks each policy fires.
var catchUpTicks = map[string]int{"none": 0, "last": 1, "all": maxCatchUp}

// Run turns ticks into timers until the context ends. It is safe to run on several brokers at once.
func (s *Service) Run(ctx context.Context) {
	var p poller
	s.Loop.Run(ctx, func(ctx context.Context) (time.Duration, error) { return s.step(ctx, &p) })
}

func (s *Service) step(ctx context.Context, p *poller) (time.Duration, error) {
	if !s.timers.Firing() {
		return pollEvery, nil
	}
	tick, wait, err := p.next(ctx, s.env.DB)
	if err != nil || wait > 0 {
		return wait, err
	}

	// Jobs are inspected between two transactions, so that no schedule stays locked meanwhile.
	batch, err := s.fireDue(ctx, tick, nil)
	if err == nil && len(batch.unchecked) > 0 {
		batch, err = s.fireDue(ctx, tick, s.inspectAll(ctx, batch.unchecked))
	}
	if err != nil || len(batch.advanced) == 0 {
		return lockedRetry, err
	}
	return 0, nil
}

// tickBatch is what one transaction has done with the due schedules.
type tickBatch struct {
	advanced []*Schedule
	// unchecked are still due, because the state of their last job is not known.
	unchecked []*Schedule
	timers    []*timer.Timer
	skipped   int
	dropped   int64
}

// fireDue advances a batch of the schedules that are due from a time on, and stores the timers of their ticks.
func (s *Service) fireDue(ctx context.Context, from time.Time, jobs map[lastJob]progress) (tickBatch, error) {
	var batch tickBatch
	err := s.env.Transact(ctx, func(ctx context.Context, tx *pg.BundleTx) error {
		due, err := store.Due(ctx, tx.Tx(), from, tx.Clock.Server)
		if err != nil {
			return err
		}
		if err := store.LoadFired(ctx, s.env.DB, tx.Tx(), due); err != nil {
			return err
		}

		batch = s.advanceAll(due, tx.Clock.Server, jobs)
		for _, schedule := range batch.advanced {
			store.Advance(s.env.DB, tx, schedule)
		}
		if err := timer.Insert(ctx, tx.Tx(), batch.timers); err != nil {
			return err
		}

		batch.dropped, err = prune(ctx, tx.Tx(), batch.advanced)
		return err
	})
	if err != nil || len(batch.advanced) == 0 {
		return batch, err
	}

	s.ticks.Add(float64(len(batch.timers)))
	s.skipped.Add(float64(batch.skipped))
	s.dropped.Add(float64(batch.dropped))
	s.timers.Loop.Wake()
	return batch, nil
}

// advanceAll stops early once the batch has many timers.
func (s *Service) advanceAll(due []*Schedule, now time.Time, jobs map[lastJob]progress) (batch tickBatch) {
	for _, schedule := range due {
		if len(batch.timers) >= maxCatchUp/2 {
			break
		}

		rule := s.ruleOf(schedule)
		last, known := jobs[lastJobOf(schedule)]
		if rule != fireAlways && !known {
			batch.unchecked = append(batch.unchecked, schedule)
			continue
		}

		timers, skipped := s.advanceBy(rule, schedule, now, last)
		if skipped {
			batch.skipped++
		}
		batch.timers = append(batch.timers, timers...)
		batch.advanced = append(batch.advanced, schedule)
	}
	return batch
}

// advanceBy is advance under a rule. It reports whether a tick was skipped.
func (s *Service) advanceBy(
	rule tickRule, schedule *Schedule, now time.Time, last progress,
) (_ []*timer.Timer, skipped bool) {
	switch {
	case rule == fireAlways:
		return s.advance(schedule, now, maxCatchUp), false
	case rule == waitIfUnfinished:
		return s.advanceSerial(schedule, now, last)
	case last == unstarted, last == started && rule == skipIfUnfinished:
		return s.advance(schedule, now, 0), true
	default:
		return s.advance(schedule, now, 1), false
	}
}

// advance moves a due schedule past now and returns the timers of its newest ticks, up to the limit.
func (s *Service) advance(schedule *Schedule, now time.Time, limit int) []*timer.Timer {
	e, isValid := s.expressionOf(schedule)
	if !isValid {
		return nil
	}

	timers := fire(schedule, s.dueTicks(e, schedule, now, limit))
	schedule.Hold = store.Hold{}
	schedule.NextAt = orNil(e.next(now))
	return timers
}

// expressionOf pauses a schedule whose expression is invalid.
func (s *Service) expressionOf(schedule *Schedule) (_ expression, isValid bool) {
	e, err := parse(schedule.Cron, schedule.Timezone)
	if err != nil {
		s.env.Logger.Error("schedule paused", zap.String("code", "WG0803"),
			zap.String("schedule", schedule.Name), zap.Error(err))
		schedule.NextAt = nil
	}
	return e, err == nil
}

// dueTicks returns the newest ticks of a due schedule, up to the limit. An owed tick does not count as missed.
func (s *Service) dueTicks(e expression, schedule *Schedule, now time.Time, limit int) []time.Time {
	if owes(schedule, now) {
		return e.latest(*schedule.Hold.Owed, now, limit)
	}

	first := e.correct(*schedule.NextAt)
	if late := now.Sub(first); late > min(missedAfter, max(missedAtStart, time.Since(s.started))) {
		limit = min(limit, catchUpTicks[schedule.CatchUp])
	}
	return e.latest(first, now, limit)
}

// fire returns the timers of the ticks, and notes the last one in the schedule.
func fire(schedule *Schedule, ticks []time.Time) (timers []*timer.Timer) {
	for _, tick := range ticks {
		fired := timerOf(schedule, tick)
		if schedule.HasFired(tick) {
			fired.TransactionID = repeatedID(schedule, tick)
		}
		timers = append(timers, fired)
	}

	if len(timers) > 0 {
		last := timers[len(timers)-1]
		schedule.LastAt = &last.DeliverAt
		schedule.Fired.LastMessage = new(uuid.UUID(last.MessageID))
	}
	return timers
}

// tickKey returns the key of a tick's timer, which is also the transaction ID of its first message.
func tickKey(s *Schedule, tick time.Time) string {
	return timer.TickPrefix + s.Name + ":" + tick.UTC().Format(time.RFC3339)
}

// repeatedID returns the transaction ID for a planned time that fires again because the clock was set back. Consumers
// take that ID as an idempotency key, so it must be a new one. Random microseconds keep its time readable.
func repeatedID(s *Schedule, tick time.Time) string {
	const layout = "2006-01-02T15:04:05.000000Z"
	fraction := time.Microsecond + rand.N(time.Second-time.Microsecond)
	return timer.TickPrefix + s.Name + ":" + tick.Add(fraction).UTC().Format(layout)
}

func timerOf(s *Schedule, tick time.Time) *timer.Timer {
	id := tickKey(s, tick)
	return &timer.Timer{
		ID: timer.ID{Tenant: s.Tenant, Queue: s.Queue, Key: id}, Partition: s.Partition,
		TransactionID: id, MessageID: uuid.Must(uuid.NewV7()),
		ProducerSub: s.ProducerSub, Content: s.Content, Size: s.Size, Sealed: s.Sealed, DeliverAt: tick,
	}
}

func orNil(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}
