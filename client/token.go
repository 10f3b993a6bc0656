package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"waggle/client/internal/router"
	"waggle/internal/lib/retry"
)

// refreshInterval is the shortest time between two calls of Config.RefreshToken.
const refreshInterval = 250 * time.Millisecond

// errRefresh marks a failure of Config.RefreshToken, which is not the fault of a broker.
var errRefresh = errors.New("get a token from Config.RefreshToken")

// tokenSource holds the bearer token and replaces it.
type tokenSource struct {
	// refresh is nil for a fixed token.
	refresh func(context.Context) (string, error)
	timeout time.Duration
	current atomic.Pointer[string]

	flight singleflight.Group
	// refreshed is when refresh last returned. Only the running flight uses it.
	refreshed time.Time
}

func newTokenSource(config Config) *tokenSource {
	s := &tokenSource{refresh: config.RefreshToken, timeout: config.Timeout}
	s.current.Store(&config.Token)
	return s
}

func (s *tokenSource) get() string { return *s.current.Load() }

// replace returns the token to use instead of a missing or rejected one. Concurrent callers share one refresh.
func (s *tokenSource) replace(ctx context.Context, rejected string) (string, error) {
	shared := context.WithoutCancel(ctx)
	done := s.flight.DoChan("", func() (any, error) { return nil, s.fetch(shared, rejected) })

	var err error
	select {
	case result := <-done:
		err = result.Err
	case <-time.After(refreshInterval + s.timeout):
		err = context.DeadlineExceeded
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		return "", fmt.Errorf("%w: %w: %w", ErrUnavailable, errRefresh, err)
	}
	return s.get(), nil
}

func (s *tokenSource) fetch(ctx context.Context, rejected string) error {
	if s.get() != rejected {
		return nil
	}
	if err := retry.Sleep(ctx, refreshInterval-time.Since(s.refreshed)); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	token, err := s.refresh(ctx)
	s.refreshed = time.Now()
	if err != nil {
		return err
	}

	token = strings.TrimSpace(token) // a token file usually ends with a newline
	if token == "" {
		return errors.New("the token is empty")
	}
	s.current.Store(&token)
	return nil
}

// tryWithToken makes one attempt, and a second one with a new token after a 401. A 401 means that nothing was
// applied, so any request may be repeated.
func (c *Client) tryWithToken(ctx context.Context, s *router.Link, k call) (*answer, error) {
	if c.token.refresh == nil {
		return c.try(ctx, s, k)
	}

	used := c.token.get()
	if used == "" {
		first, err := c.token.replace(ctx, "")
		if err != nil {
			return nil, err
		}
		used = first
	}

	got, err := c.try(ctx, s, k)
	refused, _ := errors.AsType[*Error](err)
	if refused == nil || refused.Status != http.StatusUnauthorized {
		return got, err
	}

	if k.wrote.Load() > 0 {
		k.wrote.Add(-1) // the rejected request does not make the outcome unknown
	}
	fresh, err := c.token.replace(ctx, used)
	if err != nil {
		return nil, fmt.Errorf("%w, after %w", err, refused)
	}
	if fresh == used {
		return nil, refused
	}
	return c.try(ctx, s, k)
}
