// Package switches names the cluster-wide switches, which are stored in waggle.setting. All are off in a new installation.
package switches

import "context"

// Set is a set of switches.
type Set uint32

// The switches, in the order of Names.
const (
	PopsPaused Set = 1 << iota
	PushesSpooled
	KVDisabled
	TimerSchedulingDisabled
	TimerFiringDisabled
	EphemeralDisabled
)

// Names are the stored names of the switches.
var Names = []string{"pop_maintenance", "push_maintenance", "kv_disabled", "timers_schedule_disabled", "timers_fire_disabled", "ephemeral_disabled"}

// Has reports whether the switch is on.
func (s Set) Has(which Set) bool { return s&which != 0 }

// Board reads and changes the switches.
type Board interface {
	// Current returns the switches that are on, as last heard. It does not query the database.
	Current() Set
	// Change turns switches on and off for the whole cluster.
	Change(ctx context.Context, on, off Set) error
}
