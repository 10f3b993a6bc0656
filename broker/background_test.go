package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// stopPeriodicPolls makes brokers poll the database only when a pop or a hint asks for it, and waits for polls in
// progress. A test calls it when it needs a cache to stay outdated, or a hint to be the only source of news.
func (tb *testBundle) stopPeriodicPolls(brokers ...*Broker) {
	tb.t.Helper()
	for _, b := range brokers {
		b.watch.mu.Lock()
		b.watch.onDemand = true
		polled := b.watch.look() // polls run one at a time, so this one ends last
		b.watch.mu.Unlock()
		<-polled
	}
}

func TestOnlyPeriodicPollsCanBeStopped(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		prepare  func(*watch)
		periodic bool
	}{
		"idle":          {func(*watch) {}, true},
		"a waiting pop": {func(w *watch) { w.waiting = 1 }, true},
		"a hint":        {func(w *watch) { w.soon = true }, false},
		"a request":     {func(w *watch) { w.look() }, false},
	} {
		w := idleBroker(t).watch
		w.began = time.Now().Add(-quietRecheck)
		c.prepare(w)
		require.LessOrEqual(t, w.untilDue(), time.Duration(0), name)

		w.onDemand = true
		require.Equal(t, c.periodic, w.untilDue() > 0, name)
	}
}
