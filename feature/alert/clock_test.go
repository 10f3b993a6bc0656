package alert

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	clock "waggle/feature/clock/store"
	"waggle/internal/domain/health"
)

func TestAStepOfTheClockIsAnAlert(t *testing.T) {
	f := newFixture(t)
	record := func(ago time.Duration) {
		step := clock.Step{At: time.Now().Add(-ago), Size: -8 * time.Hour}
		require.NoError(t, clock.Record(t.Context(), f.plane.Env.DB, step))
	}

	record(7 * time.Hour)
	require.Equal(t, []string{"firing clock-step:database"}, f.run())
	record(9 * time.Hour)
	require.Equal(t, []string{"resolved clock-step:database"}, f.run())
}

func TestAStepBackDelaysNoAlertForLong(t *testing.T) {
	t.Parallel()
	s, tracker := &state{Alerts: map[string]map[string]*alert{}}, newTracker(kindLag)
	problem, settings, now := newObservation(), Settings{After: time.Minute}, time.Now()
	problem.add("q", &health.Finding{})

	for i, seen := range []*observation{problem, newObservation()} {
		tracker.apply(s, seen, settings, now.Add(8*time.Hour))
		tracker.apply(s, seen, settings, now)
		require.Len(t, s.Unsent, i)
		tracker.apply(s, seen, settings, now.Add(time.Minute))
		require.Len(t, s.Unsent, i+1)
	}
}
