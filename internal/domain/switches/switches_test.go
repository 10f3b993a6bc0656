package switches_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/switches"
)

// stored pins the names in waggle.setting, which brokers of different releases share.
var stored = map[switches.Set]string{
	switches.PopsPaused:              "pop_maintenance",
	switches.PushesSpooled:           "push_maintenance",
	switches.KVDisabled:              "kv_disabled",
	switches.TimerSchedulingDisabled: "timers_schedule_disabled",
	switches.TimerFiringDisabled:     "timers_fire_disabled",
	switches.EphemeralDisabled:       "ephemeral_disabled",
}

// The SQL derives a switch's bit from the position of its name.
func TestEachNameStandsAtThePositionOfItsBit(t *testing.T) {
	t.Parallel()
	require.Len(t, switches.Names, len(stored))
	for position, name := range switches.Names {
		require.Equal(t, stored[1<<position], name)
	}
}

func TestASetHasOnlyItsOwnSwitches(t *testing.T) {
	t.Parallel()
	for which, name := range stored {
		require.True(t, which.Has(which), name)
		require.True(t, (^switches.Set(0)).Has(which), name)
		require.False(t, (^which).Has(which), name)
		require.False(t, switches.Set(0).Has(which), name)
	}
}
