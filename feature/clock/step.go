package clock

import (
	"time"

	"waggle/feature/clock/store"
)

const (
	// tolerance is the largest change of the clock that does not count as a step.
	tolerance = 2 * time.Second
	// maxDrift allows the two clocks to differ by one part in so many, twice as much as NTP slews.
	maxDrift = 1000
	// maxBaselineAge is how long a reading can be compared with the next.
	maxBaselineAge = time.Hour
	// Deletions by age are held while the clock is more than minHold ahead, for that long and at most maxHold.
	minHold, maxHold = time.Minute, time.Hour
)

// reading is a sample that the database took between two moments of the broker's monotonic clock.
type reading struct {
	store.Sample
	sent, received time.Time
}

// stepSince returns by how much the clock has at least been set since an earlier reading, or 0. A slow response cannot
// feign a step.
func (r *reading) stepSince(earlier *reading) time.Duration {
	if earlier == nil || !earlier.Step.At.Equal(r.Step.At) { // another leader may have recorded it already
		return 0
	}
	shortest, longest := r.sent.Sub(earlier.received), r.received.Sub(earlier.sent)
	if longest > maxBaselineAge {
		return 0
	}

	shown := r.Now.Sub(earlier.Now)
	margin := tolerance + longest/maxDrift
	switch {
	case shown > longest+margin:
		return shown - longest
	case shown < shortest-margin:
		return shown - shortest
	}
	return 0
}

// newStep returns the step that the reading shows, if any.
func (r *reading) newStep(earlier *reading) (step store.Step, found bool) {
	size := r.stepSince(earlier)
	if ahead := max(r.Shown.Sub(r.Now), r.Seen.Sub(r.Now)); size == 0 && ahead > tolerance {
		size = -ahead
	}
	if size == 0 {
		return step, false
	}

	step = store.Step{At: r.Now, Size: size, Ahead: max(size, 0), Repairing: size < 0 || r.Step.Repairing}
	wasForward := r.Step.Size > 0 || !r.Shown.Equal(r.Step.At) // Record also stores the time of a step back
	step.Corrects = size < 0 && wasForward && r.Shown.Sub(r.Now) > tolerance
	if r.Now.Sub(r.Step.At)-size < maxHold { // the time since the last step
		step.Ahead = max(r.Step.Ahead+size, 0)
	}
	return step, true
}

// holdsDeletions reports whether data may look much older than it is, and the clock may still be corrected.
func holdsDeletions(step store.Step, now time.Time) bool {
	return step.Ahead > minHold && now.Sub(step.At) < min(step.Ahead, maxHold)
}
