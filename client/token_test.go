package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// acceptOnly is a broker that commits empty transactions for one token.
func acceptOnly(token string) *http.Client {
	return &http.Client{Transport: handlerTransport(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+token {
			http.Error(w, `{"error":"Token has expired"}`, http.StatusUnauthorized)
			return
		}
		_, _ = fmt.Fprint(w, `{"success":true}`)
	})}
}

func TestConcurrentRequestsShareOneRefresh(t *testing.T) {
	t.Parallel()
	for _, initial := range []string{"", "old"} {
		synctest.Test(t, func(t *testing.T) {
			var calls atomic.Int32
			refresh := func(context.Context) (string, error) {
				calls.Add(1)
				time.Sleep(time.Second)
				return "new\n", nil
			}
			c := newClient(t, Config{HTTP: acceptOnly("new"), Token: initial, RefreshToken: refresh})

			var requests sync.WaitGroup
			for range 20 {
				requests.Go(func() {
					_, err := c.Transact(t.Context(), Transaction{})
					assert.NoError(t, err)
				})
			}
			requests.Wait()

			token, err := c.token.replace(t.Context(), initial)
			require.NoError(t, err)
			require.Equal(t, "new", token, "a late 401 for the old token needs no refresh")
			require.EqualValues(t, 1, calls.Load())
		})
	}
}

func TestAFailedRefreshIsTemporaryAndPaced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		failure := errors.New("the issuer is down")
		refresh := func(context.Context) (string, error) { return "", failure }
		c := newClient(t, Config{HTTP: acceptOnly("new"), Token: "old", RefreshToken: refresh})

		began := time.Now()
		for range 5 {
			_, err := c.Transact(t.Context(), Transaction{})
			require.ErrorIs(t, err, failure)
			require.ErrorIs(t, err, ErrUnavailable)
			require.ErrorIs(t, err, ErrTokenExpired)
			require.NotErrorIs(t, err, ErrOutcomeUnknown)
		}
		require.Equal(t, 4*refreshInterval, time.Since(began))
	})
}

func TestARefreshEndsAtTheTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		refresh := func(ctx context.Context) (string, error) {
			<-ctx.Done()
			return "", ctx.Err()
		}
		c := newClient(t, Config{HTTP: acceptOnly("new"), RefreshToken: refresh})

		began := time.Now()
		_, err := c.Transact(t.Context(), Transaction{})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, defaultCallTimeout, time.Since(began))
	})
}

func TestARejectedRequestHasAKnownOutcome(t *testing.T) {
	t.Parallel()
	broker := newFake(t, http.StatusUnauthorized, `{"error":"Invalid token signature"}`)
	refresh := func(context.Context) (string, error) { return "new", nil }
	c := newClient(t, Config{URLs: []string{broker.URL}, Token: "old", RefreshToken: refresh})

	_, err := c.Transact(t.Context(), Transaction{})
	require.ErrorIs(t, err, ErrUnauthorized)
	require.NotErrorIs(t, err, ErrOutcomeUnknown)
}

func TestARefreshedTokenIsNotSentToAMemberInClear(t *testing.T) {
	t.Parallel()
	refresh := func(context.Context) (string, error) { return "secret", nil }
	c := newClient(t, Config{URLs: []string{"https://broker.invalid"}, RefreshToken: refresh})

	_, err := c.Admin().Member(Member{HTTP: "http://member.invalid"}, time.Second)
	require.ErrorContains(t, err, "unencrypted")
}
