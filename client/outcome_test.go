package client

import (
	"context"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/discoverywire"
	"waggle/internal/lib/retry"
)

const committed = `{"success":true,"results":[{"type":"kv","applied":true,"value":7}]}`

func respondWith(status int, outcome, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if outcome != "" {
			w.Header().Set(discoverywire.OutcomeHeader, outcome)
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// scripted returns a client whose requests get the responses in turn, and the paths and request IDs that it has sent.
func scripted(t *testing.T, responses ...http.HandlerFunc) (c *Client, paths, ids *[]string) {
	paths, ids = new([]string), new([]string)
	transport := handlerTransport(func(w http.ResponseWriter, r *http.Request) {
		require.Less(t, len(*paths), len(responses), "one request too many")
		*paths = append(*paths, r.URL.Path)
		*ids = append(*ids, r.Header.Get(discoverywire.RequestIDHeader))
		responses[len(*paths)-1](w, r)
	})
	return newClient(t, Config{Timeout: time.Hour, HTTP: &http.Client{Transport: transport}}), paths, ids
}

func TestTheOutcomeOfALostWrite(t *testing.T) {
	t.Parallel()
	var (
		served     = respondWith(200, "", committed)
		lost       = respondWith(502, "", "")
		inDoubt    = respondWith(200, "", `{"success":false,"reason":"db_error","cause":"outcome_unknown"}`)
		applied    = respondWith(200, discoverywire.Applied, committed)
		notApplied = respondWith(204, discoverywire.NotApplied, "")
		lostLate   = func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(outcomeValidFor)
			lost(w, r)
		}
	)
	type script = []http.HandlerFunc

	for name, test := range map[string]struct {
		responses script
		want      error
	}{
		"is not asked for after a response": {script{served}, nil},
		"is the stored response":            {script{lost, applied}, nil},
		"allows a repeat":                   {script{lost, notApplied, served}, nil},
		"is asked for if the broker doubts": {script{inDoubt, applied}, nil},
		"is asked for again":                {script{lost, lost, applied}, nil},
		"stays unknown with 0.7.0":          {script{lost, respondWith(404, "", "")}, ErrOutcomeUnknown},
		"stays unknown beside 0.7.0":        {script{lost, respondWith(409, "", "")}, ErrOutcomeUnknown},
		"is not a proxy's page":             {script{lost, served}, ErrOutcomeUnknown},
		"is not a proxy's empty response":   {script{lost, respondWith(204, "", "")}, ErrOutcomeUnknown},
		"may have expired":                  {script{lostLate, notApplied}, ErrOutcomeUnknown},
		"is known after the last repeat": {
			script{lost, notApplied, lost, notApplied, lost, notApplied, inDoubt, notApplied}, ErrUnavailable,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c, paths, _ := scripted(t, test.responses...)
				result, err := c.Transact(t.Context(), Transaction{KV: []KVOp{KVIncr("n", "k", 1)}})

				require.ErrorIs(t, err, test.want)
				require.Len(t, *paths, len(test.responses))
				if test.want == nil {
					require.JSONEq(t, "7", string(result.KV[0].Value))
				}
				if test.want == ErrUnavailable {
					require.NotErrorIs(t, err, ErrOutcomeUnknown)
				}
			})
		})
	}
}

func TestEachAttemptOfAWriteHasItsOwnID(t *testing.T) {
	t.Parallel()
	served := respondWith(200, "", committed)
	notApplied := respondWith(204, discoverywire.NotApplied, "")
	c, paths, ids := scripted(t, respondWith(502, "", ""), notApplied, served, served)

	_, err := c.KV(t.Context(), KVIncr("n", "k", 1))
	require.NoError(t, err)
	_, err = c.KV(t.Context(), KVGet("n", "k"))
	require.NoError(t, err)

	require.Equal(t, []string{"/api/v1/kv", discoverywire.OutcomePath, "/api/v1/kv", "/api/v1/kv"}, *paths)
	first, asked, second, read := (*ids)[0], (*ids)[1], (*ids)[2], (*ids)[3]
	require.NotEmpty(t, first)
	require.Equal(t, first, asked)
	require.NotEmpty(t, second)
	require.NotEqual(t, first, second)
	require.Empty(t, read)
}

func TestAChangeThatCannotBeRepeatedAvoidsAFrozenBroker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, frozenRequests := withFrozenBroker(t, `{}`)
		require.NoError(t, changeOnce(t.Context(), c))
		require.EqualValues(t, 2, frozenRequests.Load(), "it gets only probes")
	})
}

func TestAChangeThatCannotBeRepeatedOutlastsAPause(t *testing.T) {
	t.Parallel()
	for pause, want := range map[time.Duration]error{4 * time.Second: nil, 20 * time.Second: ErrOutcomeUnknown} {
		synctest.Test(t, func(t *testing.T) {
			resumed := time.Now()
			transport := handlerTransport(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Host == "frozen" {
					select {
					case <-time.After(time.Until(resumed)):
					case <-r.Context().Done():
					}
				}
				_, _ = io.WriteString(w, `{}`)
			})
			c := newClient(t, Config{URLs: []string{frozenURL, healthyURL}, HTTP: &http.Client{Transport: transport}})
			require.NoError(t, changeOnce(t.Context(), c))

			resumed = time.Now().Add(pause)
			require.ErrorIs(t, changeOnce(t.Context(), c), want)
		})
	}
}

func TestAWriteLeavesAPausedBrokerOnlyIfThatCanTellOutcomes(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]time.Duration{"": 4 * time.Second, "v": 1700 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			var pause time.Duration
			began := time.Now()
			transport := handlerTransport(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Host == "frozen" {
					_ = retry.Sleep(r.Context(), time.Until(began.Add(pause)))
				}
				w.Header().Set(discoverywire.BrokersHeader, version)
				respondWith(200, discoverywire.Applied, committed)(w, r)
			})
			c := newClient(t, Config{URLs: []string{frozenURL, healthyURL}, HTTP: &http.Client{Transport: transport}})

			for _, pause = range []time.Duration{0, 4 * time.Second} {
				_, err := c.Transact(t.Context(), Transaction{KV: []KVOp{KVIncr("n", "k", 1)}})
				require.NoError(t, err)
			}
			require.Equal(t, want, time.Since(began))
		})
	}
}

func changeOnce(ctx context.Context, c *Client) error {
	_, err := c.do(ctx, call{method: http.MethodPost, path: "/change", once: true})
	return err
}
