package dispatch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyPeriodicPollsCanBeStopped(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		prepare  func(*Dispatcher)
		periodic bool
	}{
		"idle":          {func(*Dispatcher) {}, true},
		"a waiting pop": {func(d *Dispatcher) { d.waiting = 1 }, true},
		"a hint":        {func(d *Dispatcher) { d.soon = true }, false},
		"a request":     {func(d *Dispatcher) { d.look() }, false},
	} {
		d := idleDispatcher(t)
		d.began = time.Now().Add(-d.timing.IdlePollInterval)
		c.prepare(d)
		require.LessOrEqual(t, d.untilDue(), time.Duration(0), name)

		d.onDemand = true
		require.Equal(t, c.periodic, d.untilDue() > 0, name)
	}
}
