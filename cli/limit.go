package cli

import (
	"context"
	"encoding/json/jsontext"
	"io"
	"slices"
	"strconv"

	"waggle/api/frontend/limittext"
	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// limitCmd groups the commands about the limits of tasks.
type limitCmd struct {
	List  limitListCmd  `cmd:"" help:"List the limits of an app, with their overrides, holds and jobs."`
	Set   limitSetCmd   `cmd:"" help:"Override the numbers of a limit, for one value or all."`
	Reset limitResetCmd `cmd:"" help:"Remove an override and its hold."`
}

var limitKind = memberKind{
	noun: "limit", form: "APP.NAME, such as shop.ocr-api", list: "waggle limit list APP",
	isIn: func(task *client.TaskStatus, name string) bool {
		return slices.ContainsFunc(limittext.Named(task), func(limit taskinfo.Limit) bool { return limit.Name == name })
	},
}

// limitTarget names a limit, or one of its values, on the command line.
type limitTarget struct {
	Remote
	Name string  `arg:"" name:"app.name" help:"App and limit. A task's own limits are called TASK, TASK#2 and so on."`
	App  string  `env:"-" help:"The app's part of the name, if dots make it ambiguous."`
	For  *string `env:"-" placeholder:"VALUE" help:"One value of the limit's argument, without JSON's quotes."`
}

// limitChange is the result of a command that changes a limit.
type limitChange struct {
	App   string  `json:"app"`
	Name  string  `json:"name"`
	Value *string `json:"value,omitempty"`
}

func (c limitChange) String() string {
	text := "limit " + c.Name + " of app " + c.App
	if c.Value != nil {
		text += " for " + limittext.Quote(*c.Value)
	}
	return text
}

func (c limitChange) ref() client.LimitRef {
	ref := client.LimitRef{App: c.App, Name: c.Name}
	if c.Value != nil {
		ref.Value, _ = jsontext.AppendQuote(nil, *c.Value) // it replaces invalid UTF-8, as brokers do
	}
	return ref
}

func checkLimitValue(value *string) error {
	if value != nil && len(*value) > taskinfo.MaxValueBytes {
		return usageError("--for must have at most %d bytes", taskinfo.MaxValueBytes)
	}
	return nil
}

// changeLimit is request for a command that needs its target resolved.
func changeLimit[T any](
	ctx context.Context, c *limitTarget, s *Session,
	send func(*client.Client, limitChange) (T, error), text func(io.Writer, T),
) error {
	dotted := dottedName{kind: limitKind, text: c.Name, app: c.App}
	if err := dotted.check(); err != nil {
		return err
	}
	if err := checkLimitValue(c.For); err != nil {
		return err
	}

	resolveAndSend := func(cl *client.Client) (result T, _ error) {
		name, err := dotted.resolve(ctx, cl)
		if err != nil {
			return result, err
		}
		return send(cl, limitChange{App: name.app, Name: name.member, Value: c.For})
	}
	return request(c, s, resolveAndSend, text)
}

type limitSetCmd struct {
	limitTarget
	Rate        *float64 `env:"-" placeholder:"R" help:"Starts in the limit's period, by default a second."`
	Concurrency *int     `env:"-" placeholder:"N" help:"Jobs that may run at a time."`
}

// Help implements kong.HelpProvider.
func (c *limitSetCmd) Help() string {
	return `A number that is left out keeps its earlier override. The override of a value goes before that for all ` +
		`values. Overrides outlast deploys, until they are reset.`
}

type limitSetResult struct {
	limitChange
	client.LimitOverride
}

// Run implements the command.
func (c *limitSetCmd) Run(ctx context.Context, s *Session) error {
	override, err := c.override()
	if err != nil {
		return err
	}

	send := func(cl *client.Client, change limitChange) (limitSetResult, error) {
		return limitSetResult{change, override}, named("set limit", cl.SetLimit(ctx, change.ref(), override))
	}
	return changeLimit(ctx, &c.limitTarget, s, send, func(w io.Writer, got limitSetResult) {
		if got.Rate > 0 {
			printf(w, "set the rate of %s to %s\n", got.limitChange, strconv.FormatFloat(got.Rate, 'f', -1, 64))
		}
		if got.Concurrency > 0 {
			printf(w, "set the concurrency of %s to %d\n", got.limitChange, got.Concurrency)
		}
	})
}

func (c *limitSetCmd) override() (override client.LimitOverride, _ error) {
	const remedy = "`waggle limit reset` removes an override, and `waggle task pause` stops a task"
	if c.Rate == nil && c.Concurrency == nil {
		return override, usageError("add --rate, --concurrency or both")
	}

	if c.Rate != nil {
		override.Rate = *c.Rate
		if isValid := override.Rate >= taskinfo.MinRate && override.Rate <= taskinfo.MaxRate; !isValid {
			return override, usageError("--rate must be from %.5f to %d; %s",
				taskinfo.MinRate, taskinfo.MaxRate, remedy)
		}
	}
	if c.Concurrency != nil {
		override.Concurrency = *c.Concurrency
		if override.Concurrency < 1 || override.Concurrency > taskinfo.MaxConcurrency {
			return override, usageError("--concurrency must be from 1 to %d; %s", taskinfo.MaxConcurrency, remedy)
		}
	}
	return override, nil
}

type limitResetCmd struct{ limitTarget }

// Help implements kong.HelpProvider.
func (c *limitResetCmd) Help() string {
	return `Without --for, it removes only the override and the hold for all values. Those of single values stay.`
}

type limitResetResult struct {
	limitChange
	Removed bool `json:"removed"`
}

// Run implements the command.
func (c *limitResetCmd) Run(ctx context.Context, s *Session) error {
	send := func(cl *client.Client, change limitChange) (limitResetResult, error) {
		removed, err := cl.ResetLimit(ctx, change.ref())
		return limitResetResult{change, removed}, named("reset limit", err)
	}
	return changeLimit(ctx, &c.limitTarget, s, send, func(w io.Writer, got limitResetResult) {
		switch {
		case got.Removed:
			printf(w, "reset %s\n", got.limitChange)
		case got.Value == nil:
			printf(w, "%s has no override or hold for all values; add --for to reset one value\n", got.limitChange)
		default:
			printf(w, "%s has no override or hold\n", got.limitChange)
		}
	})
}
