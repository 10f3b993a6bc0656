package health

import (
	"time"

	"waggle/internal/lib/readable"
)

// ClockStepRemedy is the remedy for a step of the database's clock.
const ClockStepRemedy = "Check the database server's time now: after a step forward, deletions by age wait for at " +
	"most an hour. Let NTP or chrony slew the clock, and set it before PostgreSQL starts. See docs/operate/clock.md."

// A step is reported for as long as it is large, which is how long its effects can last, within these limits.
const minStepReport, maxStepReport = time.Hour, 24 * time.Hour

// ClockStep is the last step of the database's clock.
type ClockStep struct {
	// Size is negative for a step back, and zero if there was no step.
	Size time.Duration
	// Ago is the time since it was noticed.
	Ago time.Duration
}

// Check returns a finding if the step is recent, and otherwise nil.
func (s ClockStep) Check() *Finding {
	if s.Size == 0 || s.Ago > min(max(s.Size.Abs(), minStepReport), maxStepReport) {
		return nil
	}

	direction := "forward"
	if s.Size < 0 {
		direction = "back"
	}
	return finding("clock-step", ClockStepRemedy, "the database's clock stepped %s by %v, %v ago",
		direction, readable.Seconds(s.Size.Abs()), readable.Seconds(max(s.Ago, 0)))
}
