package host

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/feature"
	"waggle/feature/connector"
	"waggle/internal/lib/retry"
)

func newEntry() *entry {
	h := &Host{env: feature.Env{Logger: zap.NewNop()}}
	return h.newSet(nil).add("c", "source", "nats", "q")
}

// requireErrorFor checks the status every second of a synctest bubble.
func requireErrorFor(t *testing.T, e *entry, want string, period time.Duration) {
	t.Helper()
	for end := time.Now().Add(period); time.Now().Before(end); time.Sleep(time.Second) {
		synctest.Wait()
		require.Equal(t, want, e.describe(t.Context(), 0).LastError, "%v before the end", time.Until(end))
	}
}

func TestOnlyTheWorkThatFailedClearsItsError(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := newEntry()
		stuck := e.newFailure()
		stuck.set(errors.New("stuck"))

		e.report(1, nil)
		e.newFailure().clear()
		requireErrorFor(t, e, "stuck", 2*errorTTL)

		stuck.clear()
		requireErrorFor(t, e, "", time.Second)
	})
}

func TestTheErrorOfFinishedWorkExpires(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := newEntry()
		e.report(0, errors.New("refused"))
		requireErrorFor(t, e, "refused", errorTTL)
		requireErrorFor(t, e, "", time.Second)
	})
}

func TestASourceThatFailsAfterEveryStartNeverLooksHealthy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const lifetime = 20 * time.Second
		// Each run takes its behaviour from this channel, and hangs before it connects while the channel is empty.
		fails := make(chan bool, 10)
		consume := func(ctx context.Context, _ *connector.Source, store connector.Store) error {
			failing := <-fails
			for began := time.Now(); !failing || time.Since(began) < lifetime; {
				if err := errors.Join(store(ctx, nil), retry.Sleep(ctx, time.Second)); err != nil {
					return err
				}
			}
			return errors.New("closed")
		}
		s := &source{entry: newEntry(), config: &connector.Source{Type: "nats"}}
		s.file.Drivers = map[string]connector.Driver{"nats": {Consume: consume}}
		for range 3 {
			fails <- true
		}
		defer close(fails)
		go s.run(t.Context())

		requireErrorFor(t, s.entry, "", lifetime)
		requireErrorFor(t, s.entry, "closed", 2*errorTTL)

		fails <- false
		requireErrorFor(t, s.entry, "closed", lifetime+recoveryMargin)
		requireErrorFor(t, s.entry, "", errorTTL)
	})
}

func TestAMessageEndsTheErrorOfTheLastRun(t *testing.T) {
	t.Parallel()
	e := newEntry()
	e.restart.set(errors.New("closed"))

	e.report(0, nil)
	e.reportDuplicates(1)
	require.Equal(t, "closed", e.describe(t.Context(), 0).LastError)

	e.report(1, nil)
	require.Empty(t, e.describe(t.Context(), 0).LastError)
}
