package worker

import "time"

const (
	// The horizon is how much work is fetched before slots are free for it. It covers a few pops, within these bounds.
	minHorizon     = 50 * time.Millisecond
	maxHorizon     = maxWait / 4
	popsPerHorizon = 4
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
	// popTime is the moving average of pops that did not wait.
	popTime time.Duration
}

func (p *pace) observePop(took time.Duration) { p.popTime += (min(took, maxHorizon) - p.popTime) / 4 }

func (p *pace) observe(took time.Duration) {
	p.calls = min(p.calls+1, maxPrefetch)
	p.mean += (took - p.mean) / time.Duration(min(p.calls, paceWindow))
}

// prefetch returns how many calls the given number of slots will finish within the horizon.
func (p *pace) prefetch(slots int) int {
	horizon := min(max(popsPerHorizon*p.popTime, minHorizon), maxHorizon)
	expected := float64(slots) * float64(horizon) / float64(max(p.mean, 1))
	return int(min(expected, float64(p.calls)))
}
