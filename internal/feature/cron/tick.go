package cron

import (
	"context"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/internal/feature/cron/store"
	"waggle/internal/feature/timer"
	"waggle/pg"
)

const (
	maxCatchUp = 1000
	// catchUp applies from a lateness of missedAfter, which outlasts the replacement of a frozen leader. For a tick that was due
	// before this broker started, it applies from missedAtStart.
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
	var due []*Schedule
	var timers []*timer.Timer
	var dropped int64
	err = s.env.Transact(ctx, func(ctx context.Context, tx *pg.BundleTx) (err error) {
		if due, err = store.Due(ctx, tx.Tx(), tick, tx.Clock.Server); err != nil {
			return err
		}
		timers = nil
		advanced := 0
		for ; advanced < len(due) && len(timers) < maxCatchUp/2; advanced++ {
			timers = append(timers, s.advance(due[advanced], tx.Clock.Server)...)
			store.Advance(tx, due[advanced])
		}
		if err := timer.Insert(ctx, tx.Tx(), timers); err != nil {
			return err
		}

		dropped, err = prune(ctx, tx.Tx(), due[:advanced])
		return err
	})
	if err != nil || len(due) == 0 {
		return lockedRetry, err
	}
	s.ticks.Add(float64(len(timers)))
	s.dropped.Add(float64(dropped))
	s.timers.Loop.Wake()
	return 0, nil
}

// advance moves a due schedule past now and returns the timers of its ticks.
func (s *Service) advance(schedule *Schedule, now time.Time) (timers []*timer.Timer) {
	e, err := parse(schedule.Cron, schedule.Timezone)
	if err != nil {
		s.env.Logger.Error("schedule paused", zap.String("code", "WG0803"), zap.String("schedule", schedule.Name), zap.Error(err))
		schedule.NextAt = nil
		return nil
	}

	first := e.correct(*schedule.NextAt)
	n := maxCatchUp
	if late := now.Sub(first); late > min(missedAfter, max(missedAtStart, time.Since(s.started))) {
		n = catchUpTicks[schedule.CatchUp]
	}
	for _, tick := range e.latest(first, now, n) {
		timers, schedule.LastAt = append(timers, timerOf(schedule, tick)), &tick
	}
	schedule.NextAt = orNil(e.next(now))
	return timers
}

func timerOf(s *Schedule, tick time.Time) *timer.Timer {
	id := "schedule:" + s.Name + ":" + tick.UTC().Format(time.RFC3339)
	return &timer.Timer{
		ID: timer.ID{Tenant: s.Tenant, Queue: s.Queue, Key: id}, Partition: s.Partition, TransactionID: id, MessageID: uuid.Must(uuid.NewV7()),
		ProducerSub: s.ProducerSub, Content: s.Content, Size: s.Size, Sealed: s.Sealed, DeliverAt: tick,
	}
}

func orNil(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}
