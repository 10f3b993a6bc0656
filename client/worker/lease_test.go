package worker_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
)

func TestAHandlerDoesNotOutliveItsLease(t *testing.T) {
	t.Parallel()

	// A lease of 40 s is renewed every 10 s and trusted for 36 s.
	const lease = 40 * time.Second
	for name, row := range map[string]struct {
		// confirmed extensions succeed after latency. Later ones return the result of afterwards.
		confirmed  int
		latency    time.Duration
		afterwards func(context.Context) error
		want       time.Duration
	}{
		"the brokers are unavailable":  {afterwards: unavailable, want: 36 * time.Second},
		"the extension never returns":  {afterwards: hang, want: 36 * time.Second},
		"the extension is refused":     {afterwards: refuse, want: 10 * time.Second},
		"each extension moves the end": {confirmed: 10, afterwards: unavailable, want: 136 * time.Second},
		"an extension counts from its start": {
			confirmed: 1, latency: time.Second, afterwards: hang, want: 46 * time.Second,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := newStubBroker("p", "p")
				extensions := 0
				b.extend = func(ctx context.Context) (bool, error) {
					extensions++
					if extensions > row.confirmed {
						return false, row.afterwards(ctx)
					}
					time.Sleep(row.latency)
					return true, nil
				}

				var cause error
				var ran time.Duration
				b.run(t, worker.Config{Lease: lease}, func(ctx context.Context, _ message) error {
					began := time.Now()
					<-ctx.Done()
					cause, ran = context.Cause(ctx), time.Since(began)
					return nil
				})

				require.ErrorIs(t, cause, client.ErrLeaseLost)
				require.Equal(t, row.want, ran)
				require.Equal(t, []string{"handle 1", "completed 1", "retry 2"}, b.events)
			})
		})
	}
}

func unavailable(context.Context) error { return client.ErrUnavailable }

func refuse(context.Context) error { return nil }

func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}
