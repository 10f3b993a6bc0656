package task

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"waggle/client"
	"waggle/client/internal/taskjson"
	"waggle/internal/domain/taskinfo"
)

// LimitHandle changes a limit while its jobs run: for all values of its argument, or after For for one. It also works
// in a handler, and is safe for concurrent use.
//
// Its errors match client.ErrNotFound until a worker with a task that has the limit has started, and
// client.ErrUnsupported if the brokers need an upgrade or `waggle migrate finalize`.
type LimitHandle struct {
	app  *App
	name string
	// value is JSON, and empty for all values. valueErr says why it could not be encoded.
	value    string
	valueErr error
}

// LimitHandle returns the handle of a limit that another program declares, or of a task's own limit. That has the
// task's name, and further ones are TASK#2 and so on.
func (a *App) LimitHandle(name string) LimitHandle { return LimitHandle{app: a, name: name} }

// For returns the handle for one value of the limit's argument. The value's JSON has at most 1,024 bytes. A number and
// its text are the same value, and nil stands for null.
func (h LimitHandle) For(value any) LimitHandle {
	encoded, err := taskjson.Encode(&value)
	return LimitHandle{app: h.app, name: h.name, value: string(encoded), valueErr: err}
}

// Override replaces numbers of a [Limit]. It needs at least one, and one that is 0 stays as it is.
type Override struct {
	// Concurrency is the most jobs that run at a time.
	Concurrency int
	// Rate is the most starts in the limit's Per.
	Rate float64
}

// Set overrides the declared numbers within a second, and until Reset, also after a deploy. A value's override goes
// before that for all values. It needs the manage grant.
//
//	err := ocr.For("acme").Set(ctx, task.Override{Rate: 8})
func (h LimitHandle) Set(ctx context.Context, override Override) error {
	return h.request("set", func(c *client.Client, limit client.LimitRef) error {
		if err := (taskinfo.Limit{Concurrency: override.Concurrency, Rate: override.Rate}).Check(); err != nil {
			return fmt.Errorf("%w: %w", client.ErrInvalid, err)
		}
		return c.SetLimit(ctx, limit, client.LimitOverride(override))
	})
}

// Reset removes the override and the hold of this handle, and reports whether there was one. Without For, those of
// single values stay. It needs the manage grant.
func (h LimitHandle) Reset(ctx context.Context) (removed bool, err error) {
	err = h.request("reset", func(c *client.Client, limit client.LimitRef) error {
		removed, err = c.ResetLimit(ctx, limit)
		return err
	})
	return removed, err
}

// Hold stops new starts for up to 7 days, as after a service's Retry-After, and returns when the hold ends. It never
// shortens an earlier hold, and running jobs continue. It needs the consume grant.
func (h LimitHandle) Hold(ctx context.Context, duration time.Duration) (until time.Time, err error) {
	err = h.request("hold", func(c *client.Client, limit client.LimitRef) error {
		until, err = c.HoldLimit(ctx, limit, duration)
		return err
	})
	return until, err
}

// request keeps the value out of its error, which may be logged or stored in clear.
func (h LimitHandle) request(action string, send func(*client.Client, client.LimitRef) error) error {
	if h.valueErr != nil {
		return fmt.Errorf("%s limit %q: %w: encode the value: %w", action, h.name, client.ErrInvalid, h.valueErr)
	}
	c, err := h.app.Client()
	if err != nil {
		return err
	}

	limit := client.LimitRef{App: h.app.name, Name: h.name, Value: json.RawMessage(h.value)}
	if err := send(c, limit); err != nil {
		return fmt.Errorf("%s limit %q: %w", action, h.name, err)
	}
	return nil
}
