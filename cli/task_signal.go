package cli

import (
	"context"
	"errors"
	"io"
	"time"

	"waggle/client"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
)

// signalCmd sends a signal to the waits of an app's jobs.
type signalCmd struct {
	Remote
	App   string `arg:"" help:"App name."`
	Name  string `arg:"" help:"Signal name, as in the wait of the job."`
	Value string `arg:"" optional:"" default:"null" help:"JSON value of up to 64 KiB, which the wait returns."`
}

// Help implements kong.HelpProvider.
func (c *signalCmd) Help() string {
	return `A signal reaches every wait for its name that is pending, or begins within seven days.

    waggle signal shop paid:1234 '{"ok":true}'

The first value wins. A later one changes nothing: the command says so, and still exits with 0.`
}

type signalResult struct {
	App  string `json:"app"`
	Name string `json:"name"`
	// Duplicate says that an earlier value has won.
	Duplicate bool     `json:"duplicate"`
	Warnings  []string `json:"warnings"`
}

// Run implements the command.
func (c *signalCmd) Run(ctx context.Context, s *Session) error {
	if err := c.check(); err != nil {
		return err
	}

	send := func(cl *client.Client) (signalResult, error) {
		stored, err := cl.Signal(ctx, c.App, c.Name, []byte(c.Value))
		if err != nil {
			return signalResult{}, named("send signal", err)
		}
		return signalResult{App: c.App, Name: c.Name, Duplicate: !stored, Warnings: c.checkApp(ctx, cl)}, nil
	}
	return request(c, s, send, func(w io.Writer, got signalResult) {
		printOptionWarnings(s.Stderr, got.Warnings)
		if got.Duplicate {
			printf(w, "nothing was changed: signal %q of app %s already has a value, and the first one wins\n",
				got.Name, got.App)
			return
		}
		printf(w, "sent signal %q to app %s\n", got.Name, got.App)
	})
}

func (c *signalCmd) check() error {
	if err := taskinfo.CheckName("APP", c.App); err != nil {
		return usageError("%w", err)
	}
	if err := stepinfo.CheckName("NAME", c.Name); err != nil {
		return usageError("%w", err)
	}
	if len(c.Value) > jobinfo.MaxResultBytes {
		return usageError("VALUE exceeds 64 KiB; store the data elsewhere, and send a reference to it")
	}
	return checkJSONArgument("VALUE", c.Value)
}

// checkApp warns of an app that does not exist. A credential without the inspect grant cannot tell.
func (c *signalCmd) checkApp(ctx context.Context, cl *client.Client) []string {
	_, err := cl.Admin().TaskActivity(ctx, client.TaskActivityQuery{App: c.App, Span: time.Minute})
	if !errors.Is(err, client.ErrNotFound) {
		return []string{}
	}
	return []string{"app " + c.App + " does not exist; `waggle task list` has the names"}
}
