package lowerbound

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/feature/lowerbound/store"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// fixture is a bound whose samples and database clock come from the test.
type fixture struct {
	Bound
	t   *testing.T
	db  *pg.DB
	now time.Time
}

// run polls, and returns the last bound that was used.
func (f *fixture) run() (used time.Time) {
	f.sampledAt = time.Now().Add(time.Hour)
	require.NoError(f.t, f.Run(f.t.Context(), f.db, func(since time.Time) (time.Time, int, error) {
		used = since
		return f.now, 0, nil
	}))

	later := time.Now().Add(time.Hour)
	f.polledAt, f.recheckAt, f.rescanAt = later, later, later
	return used
}

// pass lets time pass, and then samples and polls.
func (f *fixture) pass(d time.Duration, open map[string]bool) time.Time {
	f.now = f.now.Add(d)
	f.add(store.Sample{At: f.now, Open: open})
	return f.run()
}

func TestBound(t *testing.T) {
	t.Parallel()
	db := featuretest.New(t).Env.DB
	start := time.Now().Round(0)
	atStart := start.Add(-narrowMargin)
	reader, writer := map[string]bool{"a": false}, map[string]bool{"a": true}

	run := func(name string, test func(*testing.T, *fixture)) {
		t.Run(name, func(t *testing.T) {
			f := &fixture{t: t, db: db, now: start}
			require.Zero(t, f.run())
			require.Zero(t, f.pass(0, nil))
			test(t, f)
		})
	}

	run("it advances only after a successful poll", func(t *testing.T, f *fixture) {
		f.now = start.Add(time.Minute)
		f.add(store.Sample{At: f.now})
		fail := func(time.Time) (time.Time, int, error) { return f.now, 0, errors.New("failed") }
		require.Error(t, f.Run(t.Context(), db, fail))

		require.Equal(t, atStart, f.run())
		require.Equal(t, atStart.Add(time.Minute), f.run())
	})

	run("a new transaction holds it, and a writer for longer", func(t *testing.T, f *fixture) {
		f.pass(time.Minute, reader)
		require.Equal(t, atStart, f.run())

		f.pass(10*time.Second, writer)
		require.Equal(t, atStart, f.run())
	})

	for name, open := range map[string]map[string]bool{"reader": reader, "writer": writer} {
		run("it passes a long "+name+", and returns once when that ends", func(t *testing.T, f *fixture) {
			f.pass(time.Minute, open)
			f.pass(time.Minute, open)
			require.True(t, f.run().After(start))

			require.True(t, f.pass(time.Minute, nil).Before(start))
			require.True(t, f.run().After(start))
		})
	}

	run("a recheck reaches behind the previous one", func(t *testing.T, f *fixture) {
		f.pass(time.Minute, nil)
		f.recheckAt = time.Now()
		require.Equal(t, start.Add(-wideMargin), f.run())
	})

	run("a rescan has no bound", func(t *testing.T, f *fixture) {
		f.rescanAt = time.Now()
		require.Zero(t, f.run())
		require.Equal(t, atStart, f.run())
	})

	for name, event := range map[string]func(*fixture){
		"a restore":                   func(f *fixture) { f.history++ },
		"a step behind the sample":    func(f *fixture) { f.now = start.Add(-time.Millisecond) },
		"a step that time has hidden": func(f *fixture) { f.polledAt = time.Now().Add(-time.Second) },
	} {
		run(name+" removes it", func(t *testing.T, f *fixture) {
			event(f)
			require.Zero(t, f.run())
			require.Zero(t, f.run())
		})
	}
}
