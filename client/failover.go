package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"waggle/client/internal/router"
	"waggle/client/internal/routing"
	"waggle/client/internal/winddown"
	"waggle/internal/lib/retry"
)

const (
	firstPause = 200 * time.Millisecond
	maxPause   = 2 * time.Second

	reasonNotStored = "it could not store messages"
)

// do makes the call, at as many brokers as it takes.
func (c *Client) do(ctx context.Context, k call) (*answer, error) {
	if k.requestID != "" && k.once {
		return c.doWithOutcome(ctx, k)
	}
	return c.failOver(ctx, k)
}

func (k *call) repeat() router.Repeat {
	switch {
	case !k.once:
		return router.Freely
	case k.requestID != "":
		return router.AfterOutcome
	default:
		return router.Never
	}
}

// failOver tries the call at one broker after the other until one answers below 500.
func (c *Client) failOver(ctx context.Context, k call) (*answer, error) {
	k.wrote = &atomic.Int32{}
	a := attempts{client: c, call: k}
	wish := routing.Wish{Key: k.key, First: k.first, IsSticky: k.ifBroker != ""}
	backoff := retry.Policy{Initial: firstPause, Max: maxPause}.Start()

	for round := range c.config.Rounds {
		if round > 0 {
			if err := backoff.Wait(ctx); err != nil {
				return nil, fmt.Errorf("%w: %w", err, a.unreachable())
			}
		}

		var tried []*router.Link
		for link := c.router.Choose(wish, nil); link != nil; link = c.router.Choose(wish, tried) {
			got, err := a.next(ctx, link)
			if got != nil || err != nil {
				return got, err
			}
			tried = append(tried, link)
		}
	}
	return nil, a.unreachable()
}

// attempts is what has become of a call so far.
type attempts struct {
	client   *Client
	call     call
	failures UnreachableError
	// again says that an attempt may have taken effect.
	again bool
}

func (a *attempts) unreachable() *UnreachableError {
	return &UnreachableError{Tried: a.failures.Tried, sent: a.again}
}

// next makes one attempt. It returns neither an answer nor an error if another broker should get the call.
func (a *attempts) next(ctx context.Context, link *router.Link) (*answer, error) {
	c, k := a.client, &a.call
	if k.pops && winddown.IsStopping(ctx) {
		return nil, context.Canceled
	}
	if k.repeat() == router.Never {
		err := c.router.Confirm(ctx, link)
		if errors.Is(err, router.ErrSilent) {
			a.note(link, err)
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
	}

	got, err := c.attempt(ctx, link, *k)
	if err == nil {
		got.again = a.again || k.wrote.Load() > 1 // the transport repeats it, too
		return got, nil
	}
	if final := a.finalError(ctx, link, err); final != nil {
		return nil, final
	}

	c.noteFailure(link, err)
	a.again = a.again || !neverHappened(err) || k.wrote.Swap(0) > answers(err)
	if k.once && a.again {
		return nil, &LostAnswerError{URL: link.Shown, Err: err}
	}
	a.note(link, err)
	return nil, nil
}

// finalError returns the call's error, or nil if the failure is the broker's.
func (a *attempts) finalError(ctx context.Context, link *router.Link, err error) error {
	c, k := a.client, &a.call
	if errors.Is(err, errRefresh) {
		if a.again || k.wrote.Load() > 0 {
			return fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
		}
		return err
	}
	if ctx.Err() != nil {
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			c.router.Doubt(link)
		}
		if k.once && k.method != http.MethodGet && (k.wrote.Load() > 0 || c.config.Direct != nil) {
			return fmt.Errorf("%w: %w", ErrOutcomeUnknown, context.Cause(ctx))
		}
		return context.Cause(ctx)
	}
	if errors.Is(err, ErrClosed) {
		return ErrClosed
	}

	refused, ok := errors.AsType[*Error](err)
	if !ok || refused.Status >= http.StatusInternalServerError {
		return nil
	}
	if refused.foreign {
		c.noteFailure(link, err)
	}
	refused.Again = a.again || k.wrote.Load() > 1
	return err
}

func (a *attempts) note(link *router.Link, err error) {
	a.failures.note(link.Shown, shorten(err))
	if failed := a.client.config.Failed; failed != nil {
		failed(link.Shown, shorten(err))
	}
}

// noteFailure takes the link down, unless its broker is healthy and only cannot serve this request.
func (c *Client) noteFailure(link *router.Link, err error) {
	if errors.Is(err, router.ErrUnproven) {
		return // nothing was sent
	}

	refused, responded := errors.AsType[*Error](err)
	if !responded {
		c.router.Failed(link, false, shorten(err).Error())
		return
	}

	isSwitchedOff := strings.HasSuffix(refused.Code, "_disabled") || strings.HasSuffix(refused.Message, "_disabled")
	if !isUnreadable(err) && !isSwitchedOff {
		c.router.Failed(link, true, refused.reason())
	}
}

// answers is 1 for an error that is an answer.
func answers(err error) int32 {
	if errors.As(err, new(*Error)) || errors.Is(err, router.ErrOtherBroker) {
		return 1
	}
	return 0
}
