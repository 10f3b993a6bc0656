package routing

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// silentAfter returns how long a request waits at A until it is told to leave, or 0 if it is not within a minute.
func (w *world) silentAfter() time.Duration {
	began := w.now
	w.verdicts = nil
	w.Began(w.route(urlA), w.now)
	defer w.Ended(w.route(urlA))

	for w.now.Sub(began) < time.Minute {
		w.pass(step)
		if slices.Contains(w.verdicts, Verdict{Route: w.route(urlA), IsSilent: true}) {
			return w.now.Sub(began)
		}
	}
	return 0
}

func TestSilence(t *testing.T) {
	t.Parallel()
	const never = time.Hour
	for name, test := range map[string]struct {
		// a, b and c are how long the brokers take for a probe.
		a, b, c, want time.Duration
	}{
		"of a frozen broker":               {a: never, want: 1700 * time.Millisecond},
		"of two frozen brokers":            {a: never, b: never, want: 1700 * time.Millisecond},
		"takes longer on a slow network":   {a: never, b: time.Second, c: time.Second, want: 4200 * time.Millisecond},
		"is not a slow database":           {},
		"is not a pause of under a second": {a: 990 * time.Millisecond},
		"is not a full link":               {a: 2900 * time.Millisecond, b: 2 * time.Second, c: 2 * time.Second},
		"is not the client's own outage":   {a: never, b: never, c: never},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := cluster(t)
			w.at(urlA).latency, w.at(urlB).latency, w.at(urlC).latency = test.a, test.b, test.c
			require.Equal(t, test.want, w.silentAfter())
		})
	}
}

func TestAFrozenBrokerCostsOnePause(t *testing.T) {
	t.Parallel()
	w := cluster(t)
	w.at(urlA).isFrozen = true
	require.NotZero(t, w.silentAfter())

	for range 40 {
		require.Equal(t, []string{urlB, urlC}, w.used())
		w.pass(time.Second)
	}

	w.at(urlA).isFrozen = false
	w.pass(10 * time.Second)
	require.Equal(t, []string{urlA, urlB, urlC}, w.used())
	require.Equal(t, []string{"down " + urlA, "up " + urlA}, w.log)
}

func TestAListSparesAnIdleClientThePause(t *testing.T) {
	t.Parallel()
	w := cluster(t)
	w.at(urlC).isFrozen = true

	w.request("")
	w.pass(minListGap + time.Second)
	require.Equal(t, []string{urlA, urlB}, w.used())
}

func TestResponsesSpareTheProbes(t *testing.T) {
	t.Parallel()
	w := cluster(t)
	w.Began(w.route(urlA), w.now)
	for range 100 {
		w.pass(600 * time.Millisecond)
		w.request("")
	}
	require.Zero(t, w.at(urlA).probes)
}

func TestARefusedProbeNeedsNoGrace(t *testing.T) {
	t.Parallel()
	w := newWorldOf(t, false, urlA, urlB)
	w.start(urlB)

	require.True(t, w.Doubt(w.route(urlA), w.now))
	w.pass(0)
	require.Contains(t, w.verdicts, Verdict{Route: w.route(urlA), IsSilent: true})
}

func TestAllRoutesToASilentBrokerGoDown(t *testing.T) {
	t.Parallel()
	w := newWorld(t, urlA, "http://a:6632", urlB)
	w.names["a"] = addresses(1)
	w.start(urlA, urlB)
	w.request("")

	w.at(urlA).latency = time.Hour
	require.NotZero(t, w.silentAfter())
	require.Equal(t, urlB, w.order(Wish{})[0])
}
