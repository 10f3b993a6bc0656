package webhook

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"waggle/internal/feature/connector"
)

// tokenCache holds a destination's OAuth token. Unlike an oauth2.TokenSource, it lets a caller's context end the wait,
// so that a token endpoint that hangs cannot hold an attempt beyond its timeout.
type tokenCache struct {
	config   clientcredentials.Config
	client   *http.Client
	fetching chan struct{} // a semaphore with one slot
	token    atomic.Pointer[oauth2.Token]
}

func newTokenCache(auth *connector.DestinationAuth, client *http.Client) *tokenCache {
	return &tokenCache{
		config: clientcredentials.Config{
			ClientID:     auth.ClientID,
			ClientSecret: string(auth.ClientSecret),
			TokenURL:     auth.TokenURL,
			Scopes:       strings.Fields(auth.Scope),
		},
		client:   client,
		fetching: make(chan struct{}, 1),
	}
}

// get returns the cached token, or fetches one if that has expired.
func (c *tokenCache) get(ctx context.Context) (*oauth2.Token, error) {
	select {
	case c.fetching <- struct{}{}:
		defer func() { <-c.fetching }()
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for the token endpoint: %w", ctx.Err())
	}

	if token := c.token.Load(); token.Valid() {
		return token, nil
	}

	token, err := c.config.Token(context.WithValue(ctx, oauth2.HTTPClient, c.client))
	if refused, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // its text quotes the response
		return nil, fmt.Errorf("the token endpoint returned status %d", refused.Response.StatusCode)
	}
	if err != nil {
		return nil, fmt.Errorf("call the token endpoint: %w", err)
	}
	c.token.Store(token)
	return token, nil
}

// reset discards a token that the receiver has refused.
func (c *tokenCache) reset() { c.token.Store(nil) }
