package routing

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheOrderOfRoutes(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		failing, silent []string
		wish            Wish
		want            []string
	}{
		"is the configured one": {want: []string{urlA, urlB, urlC}},
		"begins with the wish":  {wish: Wish{First: urlC}, want: []string{urlC, urlA, urlB}},
		"puts down routes last": {failing: []string{urlC}, wish: Wish{First: urlC}, want: []string{urlA, urlB, urlC}},
		"puts silent ones very last": {
			silent: []string{urlA}, failing: []string{urlB}, want: []string{urlC, urlB, urlA},
		},
		"keeps the wish if all fail": {
			failing: []string{urlA, urlB, urlC}, wish: Wish{First: urlB}, want: []string{urlB, urlA, urlC},
		},
		"lacks a silent learned route": {silent: []string{urlB}, want: []string{urlA, urlC}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := cluster(t)
			for _, url := range test.failing {
				w.Failed(w.route(url), w.now, true, "500")
			}
			for _, url := range test.silent {
				w.Failed(w.route(url), w.now, false, "refused")
			}
			require.Equal(t, test.want, w.order(test.wish))
		})
	}
}

func TestClientsAgreeOnTheBrokerOfAKey(t *testing.T) {
	t.Parallel()
	first, second := cluster(t), newWorld(t, "http://c:6632")
	second.names["c"] = addresses(3)
	second.start(urlA, urlB, urlC)
	second.request("")

	for key := range 50 {
		wish := Wish{Key: string(rune('a' + key))}
		require.Equal(t, first.Choose(wish, nil, first.now).broker, second.Choose(wish, nil, second.now).broker)
	}
}

func TestOnlyAProbeBringsARouteBack(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		responded bool
		// illFor is how long the broker says that it is unready.
		illFor, backAfter time.Duration
	}{
		"a second after a refused connection": {false, 0, time.Second},
		"five seconds after a server error":   {true, 0, 5 * time.Second},
		"once the broker is ready":            {true, time.Minute + time.Second, time.Minute + 5*time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorldOf(t, false, urlA, urlB)
			w.start(urlA, urlB)
			w.at(urlA).unready = "database"
			w.Failed(w.route(urlA), w.now, test.responded, "reason")

			w.pass(test.illFor)
			w.at(urlA).unready = ""
			w.Heard(w.route(urlA), "", w.now)
			w.pass(test.backAfter - test.illFor - step)
			require.Equal(t, []string{urlB}, w.used())
			w.pass(step)
			require.Equal(t, []string{urlA, urlB}, w.used())
			require.Equal(t, []string{"down " + urlA, "up " + urlA}, w.log)
		})
	}
}

func TestAnEarlierProbeBringsNoRouteBack(t *testing.T) {
	t.Parallel()
	w := newWorldOf(t, false, urlA, urlB)
	w.start(urlB, urlA).latency = 100 * time.Millisecond
	w.Doubt(w.route(urlA), w.now)
	w.pass(step)

	w.Failed(w.route(urlA), w.now, false, "reset")
	w.pass(900 * time.Millisecond)
	require.Equal(t, []string{urlB}, w.used())
}

func TestProbesSlowDown(t *testing.T) {
	t.Parallel()
	w := newWorld(t, urlA)
	w.start(urlA, urlB).isOld = true
	w.request("")

	w.pass(10 * time.Minute)
	require.InDelta(t, 24, w.at(urlB).probes, 1)
}

func TestASingleRouteCostsNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t, urlA)
	w.start(urlA).isOld = true
	w.Failed(w.route(urlA), w.now, false, "refused")
	w.Began(w.route(urlA), w.now)

	require.Zero(t, w.WakeAt())
	require.Equal(t, urlA, w.request("q"))
	require.Empty(t, w.log)
}

func TestADrainBehindABalancerTakesNoRouteDown(t *testing.T) {
	t.Parallel()
	w := newWorldOf(t, false, urlA, urlB)
	w.start(urlB, urlA).unready = "draining"

	w.Doubt(w.route(urlA), w.now)
	w.pass(time.Minute)
	require.Equal(t, []string{urlA, urlB}, w.used())
}

func TestAStreamStaysAtTheBrokerThatSpools(t *testing.T) {
	t.Parallel()
	w := cluster(t)
	spooled := Wish{First: urlB, IsSticky: true}
	w.at(urlB).unready = "database"
	w.Doubt(w.route(urlB), w.now)
	w.pass(time.Minute)

	require.Equal(t, []string{urlA, urlC, urlB}, w.order(Wish{First: urlB}))
	require.Equal(t, []string{urlB, urlA, urlC}, w.order(spooled))

	w.Failed(w.route(urlB), w.now, true, "500")
	require.Equal(t, []string{urlA, urlC, urlB}, w.order(spooled), "a failed request ends that")
}

func TestAStreamStaysOnARouteThatHasBeenReplaced(t *testing.T) {
	t.Parallel()
	const named = "http://brokers:6632"
	w := newWorld(t, named)
	w.names["brokers"] = addresses(1, 2)
	w.start(urlA, urlB)
	w.request("")

	require.NotEqual(t, named, w.order(Wish{First: named})[0])
	require.Equal(t, named, w.order(Wish{First: named, IsSticky: true})[0])
}
