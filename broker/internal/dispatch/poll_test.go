package dispatch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/fixture"
	"waggle/pg/pgtest"
)

func TestOnlyPeriodicPollsCanBeStopped(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		prepare  func(*Dispatcher)
		periodic bool
	}{
		"idle":          {func(*Dispatcher) {}, true},
		"a waiting pop": {func(w *Dispatcher) { w.waiting = 1 }, true},
		"a hint":        {func(w *Dispatcher) { w.soon = true }, false},
		"a request":     {func(w *Dispatcher) { w.look() }, false},
	} {
		w := idleDispatcher(t)
		w.began = time.Now().Add(-w.timing.IdlePollInterval)
		c.prepare(w)
		require.LessOrEqual(t, w.untilDue(), time.Duration(0), name)

		w.onDemand = true
		require.Equal(t, c.periodic, w.untilDue() > 0, name)
	}
}

// What is stamped right after the server's clock was set back lies before every look.
func TestAClockThatIsSetBackIsNoticed(t *testing.T) {
	t.Parallel()
	db := fixture.New(t, pgtest.New(t).URL).DB
	timing := DefaultTiming()
	var r safeRead
	read := func() bool {
		r.setBack = false
		_, err := r.read(t.Context(), db, timing)
		require.NoError(t, err)
		r.at, r.server = r.at.Add(-timing.SafePointInterval), r.server.Add(-timing.SafePointInterval)
		return r.setBack
	}
	require.False(t, read())
	require.False(t, read())
	r.server = r.server.Add(time.Minute)
	require.True(t, read())
	require.False(t, read())
}

func TestLateWritersUpdate(t *testing.T) {
	t.Parallel()
	late := lateWriters{"a", "during"}
	require.False(t, late.update([]string{"a"}, []string{"a", "b"}))
	require.Equal(t, lateWriters{"a", "b", "during"}, late)
	require.True(t, late.update([]string{"a", "b", "during"}, []string{"b"}))
	require.Equal(t, lateWriters{"b"}, late)
}
