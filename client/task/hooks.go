package task

import (
	"context"
	"encoding/json"
	"fmt"

	"waggle/client"
	"waggle/client/internal/jobrules"
	"waggle/client/internal/taskhook"
	"waggle/client/worker"
	"waggle/internal/domain/taskinfo"
)

func init() {
	taskhook.SendToOutbox = sendToOutbox
	taskhook.Describe = describeTask
	taskhook.Attach = attach
}

// anyTask is a *Task of any types.
type anyTask interface{ untyped() *definition }

func (t *Task[A, R]) untyped() *definition { return t.definition }

func describeTask(task any) taskhook.Task {
	app := task.(anyTask).untyped().app
	return taskhook.Task{App: app, AppName: app.name, Outbox: app.config.Outbox}
}

// sendToOutbox does not declare the app, because the application's transaction must not wait for a broker.
func sendToOutbox(ctx context.Context, job any, insert func(context.Context, client.Item) error) error {
	d := job.(Job[json.RawMessage]).draft
	if err := d.checkForOutbox(); err != nil {
		return err
	}
	return d.send(ctx, insert)
}

// attachedApp implements taskhook.App.
type attachedApp struct {
	app      *App
	client   *client.Client
	previous *connection
}

func attach(app any, c *client.Client) (taskhook.App, error) {
	a := app.(*App)
	if a.inTest.Swap(true) {
		return nil, fmt.Errorf("another test is using app %q; remove t.Parallel, or give each test its own app", a.name)
	}

	previous := a.connection.Swap(newConnection(c, a.name))
	return attachedApp{app: a, client: c, previous: previous}, nil
}

func (a attachedApp) Handler(queue, task string) (handler worker.Handler, rules jobrules.Rules, found bool) {
	if owner, _ := taskinfo.AppOf(queue); owner != a.app.name {
		return handler, rules, false
	}

	d := a.app.newDispatcher(a.client)
	if d.tasks[task] == nil {
		return handler, rules, false
	}
	return d.handler(queue), d.tasks[task].rules, true
}

func (a attachedApp) Limits(app string) map[string]taskinfo.Limits {
	if app != a.app.name {
		return nil
	}

	a.app.mu.Lock()
	defer a.app.mu.Unlock()

	limits := map[string]taskinfo.Limits{}
	for name, d := range a.app.tasks {
		if len(d.limits) > 0 {
			limits[name] = d.limitsWithDefaults().Named(name)
		}
	}
	return limits
}

func (a attachedApp) Detach() {
	a.app.connection.Store(a.previous)
	a.app.inTest.Store(false)
}
