package fairshare

import (
	"slices"
	"time"
)

const (
	// tolerance is how many times its baseline a quiet request may take.
	tolerance = 2.5
	// negligible is a latency that never justifies a limit.
	negligible = 300 * time.Microsecond
	// gapShare does the same for one part in so many of the time between a caller's requests. A monitor that calls
	// twice a minute should not cost the others their throughput.
	gapShare = 500
	// baselineSamples is how many probes make up a baseline.
	baselineSamples = 3
	// baselineAge is when a baseline is checked again, if requests no longer match it.
	baselineAge = time.Second
)

// latency describes one kind of request of one quiet credential.
type latency struct {
	// samples are the results of the last probes, and baseline is their median.
	samples  []time.Duration
	baseline time.Duration
	probedAt time.Time
	// wantsProbe asks for the next request to be a probe.
	wantsProbe bool

	// gap is the average time between requests, of which the last ended at endedAt.
	gap     time.Duration
	endedAt time.Time
	// last is how long that one took, and previous the one before it.
	last, previous time.Duration
	// slow counts the consecutive requests that took longer than tolerated.
	slow int
}

func (l *latency) tolerated() time.Duration {
	return max(time.Duration(tolerance*float64(l.baseline)), negligible, l.gap/gapShare)
}

// probed adds the result of a probe.
func (l *latency) probed(took time.Duration, now time.Time) {
	if len(l.samples) == baselineSamples {
		l.samples = slices.Delete(l.samples, 0, 1)
	}
	l.samples = append(l.samples, took)
	l.baseline = slices.Sorted(slices.Values(l.samples))[(len(l.samples)-1)/2]
	l.probedAt = now
	if took > l.tolerated() { // the cause may not be the flood, which another probe will show
		l.probedAt = time.Time{}
	}
	l.ended(now)
}

func (l *latency) ended(now time.Time) {
	switch {
	case l.gap > 0:
		l.gap = (3*l.gap + now.Sub(l.endedAt)) / 4
	case !l.endedAt.IsZero():
		l.gap = now.Sub(l.endedAt)
	}
	l.endedAt = now
}

// observe adds a request that has run beside others.
func (l *latency) observe(took time.Duration, now time.Time) {
	l.ended(now)
	l.previous, l.last = l.last, took
	if took > l.tolerated() {
		l.slow++
	} else {
		l.slow = 0
	}

	incomplete := len(l.samples) < baselineSamples && took > negligible
	doubtful := l.slow > 0 || took < l.baseline/2
	l.wantsProbe = incomplete || doubtful && now.Sub(l.probedAt) > max(baselineAge, 10*l.gap)
}
