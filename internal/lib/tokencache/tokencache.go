// Package tokencache gets OAuth 2 tokens with the client credentials grant, and spares the endpoint that issues them.
//
// A token is renewed after 80% of its lifetime, and stays in use until it expires if that fails. A token that a server
// refuses is replaced at once, but while refusals continue, replacements are spaced from one second to one minute
// apart. Requests to a failing endpoint are spaced in the same way.
package tokencache

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"waggle/internal/lib/secreturl"
)

const (
	firstDelay, maxDelay = time.Second, time.Minute
	// quietPeriod is the time without a refusal after which the next one counts as the first.
	quietPeriod = 2 * maxDelay
)

// errorCodes are those of RFC 6749 and RFC 8707. Nothing else of a response is quoted, as it may repeat a secret.
var errorCodes = []string{
	"invalid_request", "invalid_client", "invalid_grant", "invalid_scope", "invalid_target",
	"unauthorized_client", "unsupported_grant_type", "access_denied",
}

// Error is a failure to get a token.
type Error struct{ err error }

func (e *Error) Error() string { return e.err.Error() }

func (e *Error) Unwrap() error { return e.err }

// Cache holds one client's token, and is safe for concurrent use. Unlike an oauth2.TokenSource, it lets a caller's
// context end the wait, so that an endpoint that hangs cannot hold the caller beyond its timeout.
type Cache struct {
	config   *clientcredentials.Config
	client   *http.Client
	fetching chan struct{} // a semaphore with one slot

	mu        sync.Mutex // guards what follows
	token     *oauth2.Token
	fetchedAt time.Time

	// refused says that a server has refused token. It is replaced once it is refusalDelay old.
	refused      bool
	refusedAt    time.Time
	refusalDelay time.Duration

	// failure is the error of the last request. It is returned in place of another request until retryAt.
	failure      error
	retryAt      time.Time
	failureDelay time.Duration
}

// New returns an empty cache that calls the endpoint with client.
func New(config *clientcredentials.Config, client *http.Client) *Cache {
	return &Cache{config: config, client: client, fetching: make(chan struct{}, 1)}
}

// Get returns the cached token, or requests one if that is due. Its errors have the type *Error.
func (c *Cache) Get(ctx context.Context) (*oauth2.Token, error) {
	if !c.isDue() {
		return c.current()
	}
	if len(c.fetching) > 0 && c.isUsable() { // another caller is renewing it
		return c.current()
	}

	select {
	case c.fetching <- struct{}{}:
		defer func() { <-c.fetching }()
	case <-ctx.Done():
		return nil, &Error{fmt.Errorf("wait for the token endpoint: %w", ctx.Err())}
	}

	if c.isDue() {
		c.request(ctx)
	}
	return c.current()
}

// request calls the endpoint. While the cached token is usable, it leaves the caller half of its time to use that one.
func (c *Cache) request(ctx context.Context) {
	if deadline, limited := ctx.Deadline(); limited && c.isUsable() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}

	began := time.Now()
	token, err := c.config.Token(context.WithValue(ctx, oauth2.HTTPClient, c.client))
	c.record(began, token, err)
}

// Refuse reports that a server has not accepted a token from Get. It ignores nil and a token that has been replaced.
func (c *Cache) Refuse(token *oauth2.Token) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if token == nil || token != c.token {
		return
	}

	if time.Since(c.refusedAt) > quietPeriod {
		c.refusalDelay = 0
	}
	c.refused, c.refusedAt = true, time.Now()
}

// isDue reports whether a token should be requested now.
func (c *Cache) isDue() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	age := time.Since(c.fetchedAt)
	switch {
	case time.Now().Before(c.retryAt):
		return false
	case c.token == nil:
		return true
	case c.refused && age >= c.refusalDelay:
		return true
	case c.token.Expiry.IsZero():
		return false
	}
	return age >= c.token.Expiry.Sub(c.fetchedAt)/5*4
}

func (c *Cache) isUsable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.isUsableLocked()
}

func (c *Cache) isUsableLocked() bool {
	if c.token == nil || c.refused {
		return false
	}
	return c.token.Expiry.IsZero() || time.Now().Before(c.token.Expiry)
}

// current returns even a refused token unless the endpoint fails, because the server may have been at fault.
func (c *Cache) current() (*oauth2.Token, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.failure != nil && !c.isUsableLocked() {
		return nil, c.failure
	}
	return c.token, nil
}

// record stores the outcome of a request.
func (c *Cache) record(began time.Time, token *oauth2.Token, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if err == nil {
		if c.refused {
			c.refusalDelay = longer(c.refusalDelay)
		}
		c.token, c.fetchedAt, c.refused = token, time.Now(), false
		c.failure, c.failureDelay = nil, 0
		return
	}

	c.failure = &Error{secreturl.NewMask(c.config.TokenURL).Error(describe(err))}
	switch {
	case errors.Is(err, context.Canceled): // says nothing about the endpoint
	case errors.Is(err, context.DeadlineExceeded) && !c.isUsableLocked(): // the wait has spaced the requests already
		c.retryAt = began.Add(firstDelay)
	default:
		c.failureDelay = longer(c.failureDelay)
		c.retryAt = time.Now().Add(c.failureDelay)
	}
}

func longer(delay time.Duration) time.Duration { return min(max(2*delay, firstDelay), maxDelay) }

func describe(err error) error {
	refusal, refused := errors.AsType[*oauth2.RetrieveError](err)
	if !refused {
		return fmt.Errorf("call the token endpoint: %w", err)
	}

	status := refusal.Response.StatusCode
	if slices.Contains(errorCodes, refusal.ErrorCode) {
		const format = "the token endpoint returned status %d (%s); check clientId, clientSecret, scope and audience"
		return fmt.Errorf(format, status, refusal.ErrorCode)
	}
	return fmt.Errorf("the token endpoint returned status %d", status)
}
