package poller

import (
	"time"

	"waggle/broker/internal/pollscope"
)

// Timing has the package's intervals and timeouts. A field must not change while the work that it governs may run.
type Timing struct {
	// PollInterval applies while pops wait.
	PollInterval time.Duration
	// IdlePollInterval applies while none waits.
	IdlePollInterval time.Duration
	// HintPollInterval is the least time between polls that hints request.
	HintPollInterval time.Duration
	// FailedPollInterval applies while polls fail.
	FailedPollInterval time.Duration
	// UrgentPollInterval replaces it while a pop cannot end without a poll.
	UrgentPollInterval time.Duration
	// MinPollGap lets requests that arrive together share a poll.
	MinPollGap time.Duration
	// PollTimeout bounds one poll.
	PollTimeout time.Duration
	// PollSweep is how many unchanged queues a full poll reads.
	PollSweep int
	// SafePointInterval is how often a poll advances the safe point.
	SafePointInterval time.Duration
	// LateWriterAge bounds how far an open transaction can hold it back.
	LateWriterAge time.Duration
}

// DefaultTiming returns the values for production.
func DefaultTiming() Timing {
	return Timing{
		PollInterval:       800 * time.Millisecond,
		IdlePollInterval:   5 * time.Second,
		HintPollInterval:   100 * time.Millisecond,
		FailedPollInterval: time.Second,
		UrgentPollInterval: 100 * time.Millisecond,
		MinPollGap:         time.Millisecond,
		PollTimeout:        4 * time.Second,
		PollSweep:          pollscope.DefaultSweep,
		SafePointInterval:  3 * time.Second,
		LateWriterAge:      15 * time.Second,
	}
}

// schedule decides when polls begin.
type schedule struct {
	// lastFull is when the last full poll began, whether or not it succeeded.
	lastFull                        time.Time
	isFailing, isHinted, isOnDemand bool
}

// demand is what waits for a poll.
type demand struct {
	isRequested, hasWaiters bool
}

// untilNext returns how long the next poll may wait.
func (s schedule) untilNext(d demand, timing *Timing, now time.Time) time.Duration {
	if d.isRequested && !s.isFailing {
		return 0
	}
	return s.untilFull(d, timing, now)
}

// untilFull returns how long the next full poll may wait.
func (s schedule) untilFull(d demand, timing *Timing, now time.Time) time.Duration {
	interval := timing.IdlePollInterval
	switch {
	case s.isFailing && d.isRequested:
		interval = timing.UrgentPollInterval
	case s.isFailing:
		interval = timing.FailedPollInterval
	case s.isHinted:
		interval = timing.HintPollInterval
	case s.isOnDemand:
		return timing.IdlePollInterval
	case d.hasWaiters:
		interval = timing.PollInterval
	}
	return interval - now.Sub(s.lastFull)
}
