package liveness

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPollsAtOneURLShareAProbe(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var m Monitor
		var probes atomic.Int32
		probe := func(context.Context) bool { return probes.Add(1) > 0 }
		var releases []func()
		for range 100 {
			releases = append(releases, m.Watch(Target{}, &Poll{Probe: probe}))
		}

		<-time.After(61 * time.Second)
		for _, release := range releases {
			release()
		}
		<-time.After(time.Minute)
		require.EqualValues(t, 12, probes.Load())
	})
}

func TestAFrozenBrokerIsNoticedWithinTenSeconds(t *testing.T) {
	t.Parallel()
	for name, probe := range map[string]func(context.Context) bool{
		"it gets the probe":     func(ctx context.Context) bool { <-ctx.Done(); return false },
		"a peer gets the probe": func(context.Context) bool { return false },
	} {
		for phase := time.Duration(0); phase < interval; phase += 130 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				var m Monitor
				m.Watch(Target{}, &Poll{})()
				<-time.After(phase)

				began := time.Now()
				ctx, giveUp := context.WithCancel(t.Context())
				defer m.Watch(Target{}, &Poll{Probe: probe, End: func() {}, GiveUp: func(bool) { giveUp() }})()
				<-ctx.Done()
				require.LessOrEqual(t, time.Since(began), 10*time.Second, name)
				require.GreaterOrEqual(t, time.Since(began), minAge+probeTimeout, name)
			})
		}
	}
}

func TestAPollThatEndsWhenAskedIsNotCancelled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var m Monitor
		asked := make(chan struct{})
		release := m.Watch(Target{}, &Poll{
			Probe:  func(context.Context) bool { return false },
			End:    func() { close(asked) },
			GiveUp: func(bool) { t.Error("gave up on a healthy broker") },
		})

		<-asked
		release()
		<-time.After(time.Minute)
	})
}
