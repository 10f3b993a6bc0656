package task

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"waggle/client"
	"waggle/internal/lib/retry"
)

var outageBackoff = retry.Policy{Initial: 50 * time.Millisecond, Max: 2 * time.Second, Jitter: 0.3}

// refusals are the errors that keep a worker from starting.
var refusals = []error{
	client.ErrInvalid, client.ErrTooLarge, client.ErrUnauthorized, client.ErrForbidden, client.ErrConflict,
	client.ErrUnsupported, client.ErrClosed,
}

func isRefusal(err error) bool {
	if isOutage(err) || errors.Is(err, client.ErrTokenExpired) {
		return false
	}
	return slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) })
}

func isOutage(err error) bool {
	return errors.Is(err, client.ErrUnavailable) && !hasCode(err, "encryption_key_missing")
}

func hasCode(err error, code string) bool {
	refused, ok := errors.AsType[*client.Error](err)
	return ok && refused.Code == code
}

// retryUnlessRefused repeats a request that a worker needs to start, and logs each failure with the warning. It returns
// nil if the context ends first.
func retryUnlessRefused(ctx context.Context, logger *slog.Logger, warning string, request func() error) error {
	backoff := outageBackoff.Start()
	for ctx.Err() == nil {
		err := request()
		if err == nil || ctx.Err() != nil {
			break
		}
		if isRefusal(err) {
			return err
		}

		logger.WarnContext(ctx, warning, "error", err)
		_ = backoff.Wait(ctx) // the loop checks the context
	}
	return nil
}

// outlast repeats a request during an outage. If the context ends, the error matches its own, and names the outage.
func outlast[T any](ctx context.Context, request func() (T, error)) (T, error) {
	var outage error
	backoff := outageBackoff.Start()
	for {
		response, err := request()
		if isOutage(err) {
			outage = err
			_ = backoff.Wait(ctx) // the context is checked below
		}

		switch {
		case err == nil:
			return response, nil
		case ctx.Err() != nil && outage != nil:
			return response, fmt.Errorf("%w; an earlier request failed: %w", ctx.Err(), outage)
		case ctx.Err() != nil:
			return response, ctx.Err()
		case !isOutage(err):
			return response, err
		}
	}
}
