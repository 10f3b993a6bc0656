package feature

import (
	"context"
	"time"

	"go.uber.org/zap"

	"waggle/internal/lib/chans"
	"waggle/internal/lib/retry"
)

const stepTimeout = 30 * time.Second

// Loop is background work that runs on the leader and can be woken from any broker.
type Loop struct {
	name   string
	every  time.Duration
	logger *zap.Logger
	wake   chan struct{}
	// Announce, if set, asks the other brokers to call Wake. It must not block.
	Announce func()
	// Slack is the longest sleep that a wake does not end. A busy loop then runs no extra step for each wake.
	Slack time.Duration
}

// NewLoop returns a loop that runs at least once per interval.
func NewLoop(name string, every time.Duration, logger *zap.Logger) *Loop {
	return &Loop{name: name, every: every, logger: logger, wake: make(chan struct{}, 1)}
}

// Wake ends the loop's sleep, if it runs on this broker.
func (l *Loop) Wake() { chans.Signal(l.wake) }

// Expect wakes the loop on whichever broker it runs, unless a regular poll will find work that is due after the delay in time.
func (l *Loop) Expect(delay time.Duration) {
	if delay > 2*l.every {
		return
	}
	if l.Wake(); l.Announce != nil {
		l.Announce()
	}
}

// Run calls step until the context ends. step returns the time until more work is due.
func (l *Loop) Run(ctx context.Context, step func(context.Context) (time.Duration, error)) {
	for failing := false; ctx.Err() == nil; {
		select {
		case <-l.wake: // this step finds the work
		default:
		}

		limited, cancel := context.WithTimeout(ctx, stepTimeout)
		wait, err := step(limited)
		cancel()
		if err != nil && !failing && ctx.Err() == nil {
			l.logger.Warn("background work failed and will be retried", zap.String("code", "WG0801"), zap.String("work", l.name), zap.Error(err))
		}
		if failing = err != nil; failing {
			_ = retry.Sleep(ctx, time.Second)
			continue
		}

		wake := l.wake
		if wait <= l.Slack {
			wake = nil
		}
		select {
		case <-ctx.Done():
		case <-wake:
		case <-time.After(min(wait, l.every)):
		}
	}
}
