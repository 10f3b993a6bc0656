// Package taskhook gives the packages outbox and waggletest the parts of package task that applications do not need.
// Package task sets the variables when it is initialized.
package taskhook

import (
	"context"
	"time"

	"waggle/client"
	"waggle/client/internal/jobrules"
	"waggle/client/worker"
	"waggle/internal/domain/taskinfo"
)

var (
	// SendToOutbox checks a task.Job[json.RawMessage], and calls insert inside its app's middleware.
	SendToOutbox func(ctx context.Context, job any, insert func(context.Context, client.Item) error) error
	// Describe returns what is known of a *task.Task.
	Describe func(task any) Task
	// Attach makes a *task.App use a test's client. It fails if another test has the app.
	Attach func(app any, c *client.Client) (App, error)
)

// Task is the place of a task.
type Task struct {
	// App is its *task.App.
	App any
	// AppName is that app's name.
	AppName string
	// Outbox is that app's own outbox table, or empty.
	Outbox string
}

// App is an app that is attached to a test.
type App interface {
	// Handler returns what the app's worker would run for a task of a queue.
	Handler(queue, task string) (handler worker.Handler, rules jobrules.Rules, found bool)
	// Limits returns the limits of each task that has some, including remote tasks, in the form of Limits.Named. It
	// returns nothing for the name of another app.
	Limits(app string) map[string]taskinfo.Limits
	// Detach gives the app its previous client back.
	Detach()
}

type clockKey struct{}

// WithClock gives a handler's context the simulated clock of a test.
func WithClock(ctx context.Context, now func() time.Time) context.Context {
	return context.WithValue(ctx, clockKey{}, now)
}

// Now returns the time of the context's simulated clock, or the real time if it has none.
func Now(ctx context.Context) time.Time {
	if now, ok := ctx.Value(clockKey{}).(func() time.Time); ok {
		return now()
	}
	return time.Now()
}
