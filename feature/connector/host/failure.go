package host

import (
	"context"
	"time"

	"go.uber.org/zap"

	"waggle/internal/lib/retry"
)

const (
	// errorTTL is how long the error of work that is not retried here stays in the status.
	errorTTL = 2 * time.Minute
	// restartDelay separates the runs of a task that has failed.
	restartDelay = 2 * time.Second
	// A restarted task has recovered once it has outlived its last run by recoveryMargin. A run that lasted longRun
	// was healthy, so the margin alone is enough after it.
	recoveryMargin, longRun = 5 * time.Second, time.Minute
)

// failure is the current error of one piece of a connector's work, such as a message that is being retried. The status
// shows it until that work clears it, whatever else succeeds meanwhile.
type failure struct {
	entry *entry

	// entry.mu guards what follows.
	text string
	at   time.Time
	// expires is zero for an error that stays until it is cleared.
	expires time.Time
}

// newFailure returns a failure that holds no error yet. The caller clears it when the work ends.
func (e *entry) newFailure() *failure { return &failure{entry: e} }

// set shows err in the status. A connector logs at most one error a minute.
func (f *failure) set(err error) {
	e := f.entry
	text := e.file.Mask(err)

	e.mu.Lock()
	f.text, f.at, f.expires = text, time.Now(), time.Time{}
	e.failures[f] = struct{}{}
	logs := time.Since(e.logged) > time.Minute
	if logs {
		e.logged = f.at
	}
	e.mu.Unlock()

	if logs {
		e.host.env.Logger.Warn("connector failed", zap.String("code", "WG0810"), zap.String(e.kind, e.name),
			zap.String("error", e.redact(context.Background(), text)))
	}
}

func (f *failure) clear() {
	f.entry.mu.Lock()
	defer f.entry.mu.Unlock()
	delete(f.entry.failures, f)
}

// clearAfter removes the error after the delay, unless it is set again or is due to be removed earlier.
func (f *failure) clearAfter(delay time.Duration) {
	f.entry.mu.Lock()
	defer f.entry.mu.Unlock()

	expires := time.Now().Add(delay)
	if f.expires.IsZero() || expires.Before(f.expires) {
		f.expires = expires
	}
}

// lastError returns the newest current error. The caller holds e.mu.
func (e *entry) lastError() string {
	newest := &failure{}
	for f := range e.failures {
		current := f.expires.IsZero() || time.Now().Before(f.expires)
		if current && f.at.After(newest.at) {
			newest = f
		}
	}
	return newest.text
}

// supervise runs a task again whenever it returns, until the context ends. The task calls ready once it is working, for
// example when it has connected. Its last error stays in the status until it has kept working for a while, so that a
// task that fails after every start never looks healthy.
func (f *failure) supervise(ctx context.Context, task func(ctx context.Context, ready func()) error) {
	defer f.clear()

	recovery := recoveryMargin
	for ctx.Err() == nil {
		began, delay := time.Now(), recovery
		err := task(ctx, func() { f.clearAfter(delay) })
		if err != nil && ctx.Err() == nil {
			f.set(err)
		}

		recovery = recoveryMargin
		if lasted := time.Since(began); lasted < longRun {
			recovery += lasted
		}
		_ = retry.Sleep(ctx, restartDelay) // the loop checks the context
	}
}

// restarting supervises a task that is ready as soon as it starts.
func (f *failure) restarting(task func(context.Context) error) func(context.Context) {
	return func(ctx context.Context) {
		f.supervise(ctx, func(ctx context.Context, ready func()) error {
			ready()
			return task(ctx)
		})
	}
}
