package cli

import (
	"context"
	"errors"
	"io"
	"time"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
)

// signalCmd sends a signal to the waits of an app's jobs.
type signalCmd struct {
	Remote
	ValueFile
	App    string  `arg:"" help:"App name."`
	Name   string  `arg:"" help:"Signal name, as in the wait of the job."`
	Value  *string `arg:"" optional:"" help:"JSON value, which the wait returns. The default is null."`
	Forget bool    `env:"-" help:"Remove the signal's value, so that it can be sent again."`
}

// Help implements kong.HelpProvider.
func (c *signalCmd) Help() string {
	return `A signal reaches every wait for its name that is pending, or begins within seven days.

    waggle signal shop paid:1234 '{"ok":true}'
    waggle signal --forget shop paid:1234

The first value wins. A later one changes nothing: the command says so, and still exits with 0.
To correct a value, forget it and send another. Waits that have ended keep the one that they got.`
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
	if c.Forget {
		return c.forget(ctx, s)
	}
	value, err := c.value(c.Value, s.Stdin)
	if err != nil {
		return err
	}

	send := func(cl *client.Client) (signalResult, error) {
		stored, err := cl.Signal(ctx, c.App, c.Name, value)
		if err != nil {
			return signalResult{}, named("send signal", err)
		}
		return signalResult{App: c.App, Name: c.Name, Duplicate: !stored, Warnings: c.checkApp(ctx, cl)}, nil
	}
	return request(c, s, send, func(w io.Writer, got signalResult) {
		printOptionWarnings(s.Stderr, got.Warnings)
		if got.Duplicate {
			printf(w, "nothing was changed: signal %q of app %s already has a value, and the first one wins; "+
				"--forget removes it\n",
				got.Name, got.App)
			return
		}
		printf(w, "sent signal %q to app %s\n", got.Name, got.App)
	})
}

func (c *signalCmd) forget(ctx context.Context, s *Session) error {
	type result struct {
		App       string   `json:"app"`
		Name      string   `json:"name"`
		Forgotten bool     `json:"forgotten"`
		Warnings  []string `json:"warnings"`
	}
	send := func(cl *client.Client) (result, error) {
		forgotten, err := cl.ForgetSignal(ctx, c.App, c.Name)
		if err != nil {
			return result{}, named("forget signal", err)
		}
		return result{App: c.App, Name: c.Name, Forgotten: forgotten, Warnings: c.checkApp(ctx, cl)}, nil
	}
	return request(c, s, send, func(w io.Writer, got result) {
		printOptionWarnings(s.Stderr, got.Warnings)
		if !got.Forgotten {
			printf(w, "nothing was changed: signal %q of app %s has no value\n", got.Name, got.App)
			return
		}
		printf(w, "forgot signal %q of app %s; waits that have ended keep its value\n", got.Name, got.App)
	})
}

func (c *signalCmd) check() error {
	if err := taskinfo.CheckName("APP", c.App); err != nil {
		return usageError("%w", err)
	}
	if err := stepinfo.CheckName("NAME", c.Name); err != nil {
		return usageError("%w", err)
	}
	if c.Forget && (c.Value != nil || c.File != nil) {
		return usageError("--forget takes no value; send the new one with a second command")
	}
	return nil
}

// checkApp warns of an app that does not exist. A credential without the inspect grant cannot tell.
func (c *signalCmd) checkApp(ctx context.Context, cl *client.Client) []string {
	_, err := cl.Admin().TaskActivity(ctx, client.TaskActivityQuery{App: c.App, Span: time.Minute})
	if !errors.Is(err, client.ErrNotFound) {
		return []string{}
	}
	return []string{"app " + c.App + " does not exist; `waggle task list` has the names"}
}
