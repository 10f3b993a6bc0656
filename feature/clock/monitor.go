package clock

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"waggle/feature"
	"waggle/feature/clock/store"
	"waggle/internal/domain/health"
	"waggle/internal/lib/retry"
	"waggle/internal/storage/clocklimit"
)

const (
	// idlePoll is the time between two readings. It is alertPoll for alertFor after a step, when another is likely.
	idlePoll, alertPoll, alertFor = 3 * time.Second, 500 * time.Millisecond, 10 * time.Minute
	// startHold is how long deletions are held if the first reading is far ahead of this broker's clock.
	startHold = 10 * time.Minute
	// followEvery is the time between two readings of a broker that does not lead.
	followEvery = 5 * time.Minute
	// readTimeout bounds such a reading.
	readTimeout = 30 * time.Second
)

// Batch is the function of a leader job.
type Batch = func(context.Context) (rows int64, more bool, err error)

// Rewind recomputes the next ticks of schedules after a step back. corrects says that it undid a step forward.
type Rewind func(ctx context.Context, corrects bool) error

// Repair ends the waits that are overdue after a step back at stepAt. It returns when it has work again, by the
// database's clock, or nil if nothing is left.
type Repair func(ctx context.Context, stepAt time.Time) (next *time.Time, err error)

// Monitor watches the database's clock. It is safe for concurrent use, and to run on several brokers at once.
type Monitor struct {
	env    feature.Env
	loop   *feature.Loop
	rewind Rewind
	tables Repair
	gauge  prometheus.Gauge

	mu   sync.Mutex // guards what follows, and orders the readings
	last *reading
	// doubtedUntil is the end of startHold, by the broker's clock.
	doubtedUntil time.Time
}

// New registers the metric. tables repairs the tables of applications. Call Follow on every broker, and Run on
// the leader.
func New(env feature.Env, rewind Rewind, tables Repair) *Monitor {
	m := &Monitor{env: env, loop: feature.NewLoop("clock", idlePoll, env.Logger), rewind: rewind, tables: tables}
	m.gauge = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "waggle_database_clock_step_seconds",
		Help: "Size of a recent step of the database's clock, negative for a step back, on the leader; otherwise 0.",
	})
	env.Registerer.MustRegister(m.gauge)
	return m
}

// Run reads the clock and repairs deadlines until the context ends.
func (m *Monitor) Run(ctx context.Context) {
	defer m.gauge.Set(0)

	var work *repairs
	m.loop.Run(ctx, func(ctx context.Context) (time.Duration, error) {
		r, err := m.read(ctx)
		if err != nil {
			return 0, err
		}
		m.publish(r)

		wait := idlePoll
		if r.Now.Sub(r.Step.At) < alertFor {
			wait = alertPoll
		}
		if !r.Step.Repairing {
			return wait, nil
		}

		if work == nil || !work.step.At.Equal(r.Step.At) {
			work = m.newRepairs(r.Step)
		}
		next, err := work.run(ctx, r.Now)
		return min(wait, next), err
	})
}

// Follow keeps a recent reading until the context ends. A failover often changes both the clock and the leader, and
// the new leader needs a reading from before to notice the step.
func (m *Monitor) Follow(ctx context.Context) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, readTimeout)
		_, _ = m.read(attempt) // an older reading serves until the next attempt
		cancel()

		if retry.Sleep(ctx, followEvery) != nil {
			return nil
		}
	}
}

// Guard makes a job that deletes by age do nothing while the clock may be ahead. It reads the clock before each batch.
// If the clock steps forward during a batch, the batch's fenced transactions are rolled back.
func (m *Monitor) Guard(batch Batch) Batch {
	return func(ctx context.Context) (int64, bool, error) {
		r, err := m.read(ctx)
		if err != nil {
			return 0, false, err
		}
		if holdsDeletions(r.Step, r.Now) || m.doubts(r) {
			return 0, false, nil
		}

		rows, more, err := batch(clocklimit.With(ctx, r.Now.Add(minHold)))
		if errors.Is(err, clocklimit.ErrPassed) {
			return rows, true, nil // the next reading records the step
		}
		return rows, more, err
	}
}

// doubts reports whether the clock was far ahead of this broker's when it first read it, and still is.
func (m *Monitor) doubts(r reading) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return r.received.Before(m.doubtedUntil) && r.Now.Sub(r.received) > minHold
}

// read takes a reading, and records the step that it shows.
func (m *Monitor) read(ctx context.Context) (reading, error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	sent := time.Now()
	sample, err := store.Read(ctx, m.env.DB)
	if err != nil {
		return reading{}, fmt.Errorf("read the database's clock: %w", err)
	}
	r := reading{Sample: sample, sent: sent, received: time.Now()}

	isFirst := m.last == nil || r.sent.Sub(m.last.sent) > maxBaselineAge
	if isFirst && r.Now.Sub(r.received) > minHold {
		m.doubtedUntil = r.received.Add(startHold)
	}
	if step, found := r.newStep(m.last); found {
		if err := store.Record(ctx, m.env.DB, step); err != nil {
			return reading{}, fmt.Errorf("record a step of the database's clock: %w", err)
		}
		m.env.Logger.Warn("database clock stepped", zap.String("code", "WG0804"), zap.Duration("by", step.Size),
			zap.Bool("deletionsHeld", holdsDeletions(step, r.Now)))
		r.Step = step
		m.loop.Wake()
	}
	m.last = &r
	return r, nil
}

func (m *Monitor) publish(r reading) {
	step := health.ClockStep{Size: r.Step.Size, Ago: r.Now.Sub(r.Step.At)}
	if step.Check() == nil {
		step.Size = 0
	}
	m.gauge.Set(step.Size.Seconds())
}
