package fairshare

import "time"

const (
	// minLimit lets a tenant run one request a third of the time.
	minLimit = 1.0 / 3
	// With these steps, the limit settles where about a third of the quiet requests are slow.
	stepDown, stepUp = 0.8, 1.12
	// maxCut bounds the larger step that follows several slow requests.
	maxCut = 16
	// maxLoss is the factor by which the limit may reduce throughput.
	maxLoss = 8
	// maxWait is the time in line from which the limit rises.
	maxWait = 10 * time.Second
)

// limit decides how many requests each tenant may run. The zero value is no limit.
type limit struct {
	requests float64
	// protected has lowered the limit last. Only its fast requests raise it, because others may not feel the flood.
	protected *latency
	// freeRate is the number of requests per second before the limit began.
	freeRate float64
	// floor keeps the limit from falling again at once after it has proved too low.
	floor float64
}

func (l *limit) active() bool { return l.protected != nil }

// allows reports whether a tenant may start another request.
func (l *limit) allows(running int) bool {
	return !l.active() || running == 0 || float64(running+1) <= l.requests
}

// restAfter returns how long a tenant pauses after a request. Only one that is long enough to do harm needs that.
func (l *limit) restAfter(took time.Duration) time.Duration {
	if !l.active() || l.requests >= 1 || took <= l.protected.tolerated() {
		return 0
	}
	return min(time.Duration(float64(took)*(1/l.requests-1)), interval)
}

// adjust follows a quiet request. busiest is the highest demand of a tenant.
func (l *limit) adjust(t *Ticket, took time.Duration, busiest int) {
	seen := t.latency
	switch {
	case len(seen.samples) == 0:
	case seen.slow > 1:
		l.lower(t, min(float64(seen.tolerated())/float64(min(took, seen.previous)), stepDown), busiest)
	case seen != l.protected:
	case seen.slow == 1:
		l.lower(t, stepDown, busiest)
	default:
		l.requests *= stepUp
	}
}

// anticipate follows a probe. If the request before it was far too slow, the flood is not let in again.
func (l *limit) anticipate(t *Ticket, busiest int) {
	seen := t.latency
	if !l.active() && seen.last > 2*seen.tolerated() {
		l.lower(t, float64(seen.tolerated())/float64(seen.last), busiest)
	}
}

// lower leaves room for the quiet caller's own concurrency, which slows its requests too.
func (l *limit) lower(t *Ticket, factor float64, busiest int) {
	from := float64(busiest)
	if l.active() {
		from = min(from, l.requests)
	}

	met := max(from, float64(t.crowd)) // more than the limit while a backlog drains
	lowered := max(met*factor, met/maxCut, minLimit, l.floor, float64(2*(t.demand-1)))
	if lowered < from {
		l.requests, l.protected = lowered, t.latency
	}
}

// review ends an interval.
func (l *limit) review(past intervalStats, busiest int, now time.Time) {
	rate := float64(past.ended) / now.Sub(past.began).Seconds()
	switch {
	case !l.active():
		l.freeRate = (l.freeRate + rate) / 2
	case l.requests > float64(2*busiest), now.Sub(l.protected.endedAt) > l.lifetime():
		*l = limit{freeRate: rate}
	case past.longestWait > maxWait, past.longestWait > 0 && rate < l.freeRate/maxLoss:
		l.requests = max(2*l.requests, 1)
		l.floor = l.requests
	default:
		l.floor *= stepDown
	}
}

// lifetime is how long the limit outlasts the last request that it protects.
func (l *limit) lifetime() time.Duration {
	return min(max(4*l.protected.gap, 2*interval), evictAfter)
}
