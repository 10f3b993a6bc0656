package worker

import "time"

const (
	// horizon is how much work is fetched before slots are free for it. It covers the duration of a pop.
	horizon = 50 * time.Millisecond
	// maxPrefetch bounds that work in messages.
	maxPrefetch = 2000
	// paceWindow is about how many handler calls the mean covers.
	paceWindow = 256
)

// pace estimates how much the handlers will get through soon. The zero value knows nothing and allows no prefetch.
type pace struct {
	// calls also limits the estimates, so that a few fast calls cannot cause a large prefetch.
	calls int
	mean  time.Duration
}

func (p *pace) observe(took time.Duration) {
	p.calls = min(p.calls+1, maxPrefetch)
	p.mean += (took - p.mean) / time.Duration(min(p.calls, paceWindow))
}

// prefetch returns how many calls the given number of slots will finish within the horizon.
func (p *pace) prefetch(slots int) int {
	expected := float64(slots) * float64(horizon) / float64(max(p.mean, 1))
	return int(min(expected, float64(p.calls)))
}
